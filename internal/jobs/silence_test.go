package jobs

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// newFrozenService has databases that never answer.
func newFrozenService() *Service {
	return New(Config{Catalogs: func(ctx context.Context, _ wire.FrameDBID, _ func(bodies.Catalog) error) error {
		<-ctx.Done()
		return ctx.Err()
	}})
}

func TestFrozenDatabaseFailsAListing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*answerTimeout)
		defer cancel()

		_, err := newFrozenService().bucket("corpus").isEmpty(ctx, "docs/")
		if !errors.Is(err, wire.ErrUnavailable) || !strings.Contains(err.Error(), "corpus does not answer") {
			t.Errorf("got %v, want an error that names the bucket", err)
		}
	})
}

func TestFrozenDatabasePausesAWorker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		worker, agent := net.Pipe()
		toSession, toCoordinator := net.Pipe()
		coordinator := notes.NewConn(toSession)
		defer coordinator.Close()

		open := func(hello *jobwire.Hello) (session.Job, error) {
			job, err := newFrozenService().open(Worker{Job: ID{Bucket: "corpus", Name: "upper"}, Admit: admitAll}, hello)
			job.Control = pipeControl{Control: job.Control, conn: toCoordinator}
			return job, err
		}
		go session.Run(t.Context(), session.Config{Conn: agent, In: bufio.NewReader(agent), Open: open})
		go io.Copy(io.Discard, worker)

		send(worker, &jobwire.Message{Op: jobwire.OpHello, Hello: &jobwire.Hello{}})
		coordinator.Send(notes.Note{Kind: notes.Assign, Tasks: []schedule.Task{{Ref: schedule.Ref{Bucket: "corpus", Key: "a"}}}})
		synctest.Wait()
		send(worker, &jobwire.Message{Op: jobwire.OpResult, ID: 1})

		defer time.AfterFunc(answerTimeout+time.Second, coordinator.Abort).Stop()
		var n notes.Note
		var err error
		for err == nil && n.Kind != notes.Pause {
			n, err = coordinator.Receive()
		}
		if !strings.Contains(n.Reason, "corpus does not answer") {
			t.Errorf("got the pause %q (%v), want one that names the bucket", n.Reason, err)
		}
	})
}

func send(conn net.Conn, m *jobwire.Message) {
	w := bufio.NewWriter(conn)
	jobwire.Write(w, m)
	w.Flush()
}

func admitAll(_ context.Context, _ wire.FrameDBID, result io.Reader, _ int64) (io.Reader, func(), error) {
	return result, func() {}, nil
}

// pipeControl lets a test be the coordinator.
type pipeControl struct {
	session.Control
	conn net.Conn
}

func (pipeControl) Allows(schedule.Ref) bool { return true }

func (p pipeControl) Dial(context.Context) (*notes.Conn, func() bool, error) {
	return notes.NewConn(p.conn), func() bool { return false }, nil
}
