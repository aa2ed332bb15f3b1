package session

import (
	"net"
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

type countedAttempts struct {
	Control
	all []Attempt
}

func (c *countedAttempts) Count(a Attempt) { c.all = append(c.all, a) }

func TestFailureIsCountedAndReportsItsOutage(t *testing.T) {
	for op, want := range map[jobwire.Op]struct {
		attempts []Attempt
		outageMS int64
	}{
		jobwire.OpFail:   {[]Attempt{AttemptFailed}, 7000},
		jobwire.OpReturn: {},
	} {
		near, far := net.Pipe()
		attempts, coordinator := &countedAttempts{}, notes.NewConn(far)
		se := &session{job: Job{Control: attempts}, hello: &jobwire.Hello{}, coordinator: notes.NewConn(near), leases: map[uint64]*lease{0: {}}}

		se.giveUp(&jobwire.Message{Op: op, OutageMS: 7000})
		note, err := coordinator.Receive()
		if err != nil || note.Cause.OutageMS != want.outageMS || !slices.Equal(attempts.all, want.attempts) {
			t.Errorf("%s: got %+v, the attempts %v and %v, want %+v", op, note, attempts.all, err, want)
		}

		coordinator.Close()
		se.coordinator.Close()
	}
}

func TestPartialResultIsAFailureOnlyWithAMessage(t *testing.T) {
	for message, want := range map[string]notes.Kind{"": notes.Return, "row 3 has failed": notes.Fail} {
		got := partialOf(&jobwire.Message{Op: jobwire.OpResult, Partial: &jobwire.Partial{}, Message: message})
		if got.outcome.Kind != want {
			t.Errorf("%q: got %+v, want the kind %v", message, got.outcome, want)
		}
	}
}
