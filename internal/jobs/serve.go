package jobs

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/functions"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/personal"
)

// Worker is the connection of a worker, after its upgrade.
type Worker struct {
	Job   ID
	Conn  net.Conn
	In    *bufio.Reader // reads Conn
	Scope Scope
	// Caller is empty unless the worker's program lends its AWS credentials.
	Caller caller.ID
	// AllowsBucket is asked for each bucket of a set, also for those that are added later.
	AllowsBucket func(wire.FrameDBID) error
	// Admit gets each result before it is stored, with its size or -1. It returns what is stored in its
	// place, and a function to call afterwards. For results that share a commit, it gets only their total size.
	Admit func(ctx context.Context, bucket wire.FrameDBID, result io.Reader, size int64) (io.Reader, func(), error)
}

// Serve runs a worker until it has finished, has left, or ctx ends. It closes the connection.
func (s *Service) Serve(ctx context.Context, w Worker) {
	defer w.Conn.Close()
	if !s.enter() {
		return
	}
	defer s.work.Done()
	defer s.contain(w.Job, func() {})

	s.workers.Add(1)
	defer s.workers.Add(-1)

	ctx, cancel := context.WithCancel(caller.With(ctx, w.Caller))
	defer cancel()
	defer context.AfterFunc(s.ctx, cancel)()

	session.Run(ctx, session.Config{
		Conn: w.Conn, In: w.In, Node: s.cfg.Node, Advice: personal.Advice(s.cfg.IsPersonal),
		Open:    func(hello *jobwire.Hello) (session.Job, error) { return s.open(w, hello) },
		Crashed: func(reason any) { s.logCrash(w.Job, reason) },
	})
}

// open checks what a worker asks for, and returns the parts through which its session uses the job.
func (s *Service) open(w Worker, hello *jobwire.Hello) (session.Job, error) {
	d, err := definitionOf(w.Job.Name, hello)
	if err != nil {
		return session.Job{}, err
	}

	function, err := functions.Of(hello, d.Version)
	if err != nil {
		return session.Job{}, err
	}

	s.adoptFolder(w.Job, &d)
	if err := s.allowFiles(w.Job, &d); err != nil {
		return session.Job{}, err
	}
	if err := s.allowShard(&d, hello.Shard); err != nil {
		return session.Job{}, err
	}
	if err := s.allowCheckpoints(&d, hello); err != nil {
		return session.Job{}, err
	}

	d.Parts = hello.Rows || hello.Parts
	d.Format = d.format()

	results := &workerResults{Worker: w, service: s, definition: &d, function: function, keepMS: hello.KeepMS}
	job := session.Job{
		Control: &workerControl{Worker: w, service: s, definition: &d, function: function, onlyRestores: hello.Restore},
		Inputs:  workerInputs{service: s},
		Results: results,
		PathOf:  s.pathsFor(w, &d),
	}
	if d.Parts {
		job.Parts = workerParts{results}
	}
	return job, nil
}

// workerControl finds a worker's coordinator, and applies the worker's token.
type workerControl struct {
	Worker
	service    *Service
	definition *definition
	function   functions.Function
	// onlyRestores gives the worker a restorer in place of the coordinator.
	onlyRestores bool
}

var _ session.Control = (*workerControl)(nil)

func (w *workerControl) Dial(ctx context.Context) (*notes.Conn, func() bool, error) {
	home, err := w.home()
	if err != nil {
		return nil, nil, err
	}

	if w.onlyRestores {
		conn, err := w.dialRestorer()
		return conn, func() bool { return false }, err
	}

	hasMoved := func() bool {
		now, err := w.service.home(w.Job.Bucket)
		return err == nil && now.Status.Owner != home.Status.Owner
	}
	conn, err := w.service.dial(ctx, home)
	return conn, hasMoved, err
}

// home also checks that the worker may use all buckets of the job.
func (w *workerControl) home() (*wire.PersistentInstance, error) {
	members, err := w.service.Members(w.Job.Bucket)
	if err != nil {
		return nil, err
	}

	for _, member := range members {
		if err := w.AllowsBucket(member.ID); err != nil {
			return nil, err
		}
	}
	return w.service.home(w.Job.Bucket)
}

func (w *workerControl) JoinNote(join notes.JoinRequest) notes.Note {
	join.Caller = w.Caller
	join.Definition, _ = json.Marshal(w.definition) // it has nothing that JSON cannot hold
	return notes.Note{Kind: notes.Join, Job: w.Job, Scope: w.Scope, Join: &join}
}

func (w *workerControl) Allows(ref schedule.Ref) bool {
	return w.Scope.Allows(ref.Key) && w.AllowsBucket(ref.Bucket) == nil
}

func (w *workerControl) IsSuperseded(ctx context.Context, bucket wire.FrameDBID) (bool, error) {
	_, err := w.service.bucket(bucket).confirm(ctx, w.Job, *w.definition)
	if isVerdict(err) {
		return true, nil
	}
	return false, err
}

func (w *workerControl) FirstFailures(ctx context.Context, limit int) []wire.JobFailure {
	members, _ := w.service.Members(w.Job.Bucket)
	return w.service.firstFailures(ctx, members, w.definition, w.Scope, limit)
}

func (w *workerControl) Count(attempt session.Attempt) { w.service.metrics.count(w.Job, attempt) }
