package jobs

import (
	"bufio"
	"context"
	"encoding/json"
	"io"
	"net"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
)

const (
	// pingInterval is the longest pause between two notes, and linkSilence is how long a side waits for
	// one. The objects of a dead machine's workers go to others after that time.
	pingInterval = 2 * time.Second
	linkSilence  = 10 * time.Second
	// noteLinger is how long a note of sendSoon waits for others.
	noteLinger = 20 * time.Millisecond
)

// noteKind is the kind of a note. Each side ignores kinds that it does not know.
type noteKind string

// The first note of a link. All have Job.
const (
	noteJoin    noteKind = "join"    // Join; the link then lasts as long as the worker
	noteInspect noteKind = "inspect" // Scope, Selection; one note with Activity answers
	noteRefresh noteKind = "refresh" // as noteInspect, after the stored failures have changed
	// noteFence has the Version that the job has got. The answer comes when no other version is stored any more.
	noteFence noteKind = "fence"
)

// What a worker's agent reports. Each calls the method of schedule.Scheduler that has its name.
const (
	noteStart   noteKind = "start"   // Refs
	noteAnswer  noteKind = "answer"  // Ref
	noteStored  noteKind = "stored"  // Ref
	noteWait    noteKind = "wait"    // Ref
	noteFail    noteKind = "fail"    // Ref, Cause
	noteReturn  noteKind = "return"  // Ref
	noteDrop    noteKind = "drop"    // Ref; Reason if the worker cannot use its bucket
	noteTimeOut noteKind = "timeout" // Cause
	noteResume  noteKind = "resume"
	noteCrash   noteKind = "crash"
	noteLeave   noteKind = "leave" // noteEnd answers, with the last counts
	notePause   noteKind = "pause" // Reason, which is empty once results are stored again
	notePace    noteKind = "pace"  // Ahead
)

// What a coordinator sends.
const (
	noteAssign   noteKind = "assign"   // Tasks, IsShared
	noteRecall   noteKind = "recall"   // Ref
	noteRevoke   noteKind = "revoke"   // Ref
	noteProgress noteKind = "progress" // Progress
	noteEnd      noteKind = "end"      // Progress; Reason, Ref and Cause if the worker is broken
	noteError    noteKind = "error"    // Error
	noteActivity noteKind = "activity" // Activity
)

// notePing is sent by both sides.
const notePing noteKind = "ping"

// note is a message between a worker's agent and the job's coordinator, as a line of JSON.
type note struct {
	Kind  noteKind     `json:"kind"`
	Job   ID           `json:"job,omitzero"`
	Scope Scope        `json:"scope,omitzero"`
	Join  *joinRequest `json:"join,omitempty"`

	// Selection is the one for which counts are wanted. An older agent sends none.
	Selection *wire.JobSelection `json:"selection,omitempty"`
	Version   string             `json:"version,omitempty"`

	Ref   schedule.Ref    `json:"ref,omitzero"`
	Refs  []schedule.Ref  `json:"refs,omitempty"`
	Tasks []schedule.Task `json:"tasks,omitempty"`
	// IsShared says that another coordinator may have finished the Tasks since they were listed.
	IsShared bool           `json:"is_shared,omitempty"`
	Cause    schedule.Cause `json:"cause,omitzero"`
	Reason   string         `json:"reason,omitempty"`
	// HasChanged says that a dropped task is a linked file whose stamp is no longer the listed one.
	HasChanged bool `json:"has_changed,omitempty"`
	// Ahead is how many tasks a quick worker should hold, or 0 for any other.
	Ahead int `json:"ahead,omitempty"`

	Progress wire.JobProgress `json:"progress,omitzero"`
	Activity *activity        `json:"activity,omitempty"`
	Error    *wire.Error      `json:"error,omitempty"`
}

// joinRequest describes a worker.
type joinRequest struct {
	Definition definition    `json:"definition"`
	Node       wire.NodeName `json:"node"`
	Process    string        `json:"process,omitempty"`
	Batch      int           `json:"batch"`
	Follow     bool          `json:"follow,omitempty"`

	// Resumed is true if the worker has had a coordinator before. It brings what that one knew.
	Resumed bool            `json:"resumed,omitempty"`
	Proven  bool            `json:"proven,omitempty"`
	Holding []schedule.Task `json:"holding,omitempty"`
}

// link is one end of a connection for notes. One goroutine may receive, and any may send.
type link struct {
	conn    io.ReadWriteCloser
	in      *json.Decoder
	out     *queue[note]
	written chan struct{} // closed when the writer has ended
}

// newLink starts a goroutine, for which close waits.
func newLink(conn io.ReadWriteCloser) *link {
	l := &link{conn: conn, in: json.NewDecoder(conn), out: newQueue[note](), written: make(chan struct{})}
	go l.write()
	return l
}

// send never blocks. A note is lost if the link breaks.
func (l *link) send(n note) { l.out.push(n) }

// sendSoon is like send, but lets many notes share a write. They keep their order among all others.
func (l *link) sendSoon(n note) { l.out.pushWithin(n, noteLinger) }

// finish ends the link after the notes that were sent. It does not wait.
func (l *link) finish() { l.out.close() }

func (l *link) write() {
	defer close(l.written)
	defer l.conn.Close()
	defer l.out.close()

	buffer := bufio.NewWriterSize(l.conn, 32<<10)
	encoder := json.NewEncoder(buffer)
	ping := time.NewTicker(pingInterval)
	defer ping.Stop()

	for {
		select {
		case <-ping.C:
			l.send(note{Kind: notePing})
		case <-l.out.ready:
		}

		notes, isLast := l.out.take()
		for i := range notes {
			if encoder.Encode(&notes[i]) != nil {
				return
			}
		}
		if buffer.Flush() != nil || isLast {
			return
		}
	}
}

// receive returns the next note other than a ping.
//
// Errors: ErrUnavailable.
func (l *link) receive() (note, error) {
	for {
		silence := time.AfterFunc(linkSilence, func() { l.conn.Close() })
		var n note
		err := l.in.Decode(&n)
		silence.Stop()

		if err != nil {
			return n, wire.Errorf(wire.CodeUnavailable, "the agent that coordinates the job does not answer")
		}
		if n.Kind != notePing {
			return n, nil
		}
	}
}

// close gives the other side some time for the last notes, and waits for the goroutine.
func (l *link) close() {
	l.finish()
	patience := time.AfterFunc(pingInterval, func() { l.conn.Close() })
	defer patience.Stop()

	<-l.written
}

// dial opens a link to the owner of a bucket. A link to this agent takes the same way as any other.
func (s *Service) dial(ctx context.Context, home *wire.PersistentInstance) (*link, error) {
	if home.Status.Owner != s.cfg.Node {
		conn, err := s.cfg.Dial(ctx, home.Status.Owner, home.ID)
		if err != nil {
			return nil, wire.Errorf(wire.CodeUnavailable, "node %s, which coordinates the job, does not answer: %s", home.Status.Owner, wire.AsError(err).Message)
		}
		return newLink(conn), nil
	}

	if !s.enter() {
		return nil, errStopping()
	}
	ours, theirs := net.Pipe()
	go func() {
		defer s.work.Done()
		s.ServeLink(home.ID, theirs)
	}()
	return newLink(ours), nil
}

func errStopping() error { return wire.Errorf(wire.CodeUnavailable, "the agent is stopping") }
