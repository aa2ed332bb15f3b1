package session

import (
	"context"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/lib/jobwire"
)

// previousKeeper notes whether an outdated result is discarded.
type previousKeeper struct {
	Parts
	isDiscarded bool
}

func (p *previousKeeper) DiscardPrevious(context.Context, *schedule.Task) { p.isDiscarded = true }

func TestPartialResultReplacesThePreviousOnlyIfAllIsSaved(t *testing.T) {
	for name, c := range map[string]struct{ replaces, isKept, hasChanged, want bool }{
		"all is saved":       {replaces: true, isKept: true, want: true},
		"an older worker":    {isKept: true},
		"an older agent":     {replaces: true},
		"a save was dropped": {replaces: true, isKept: true, hasChanged: true},
	} {
		previous := &previousKeeper{}
		se, l := holding(t, &fullBucket{Parts: previous}, changingFile{isReplaced: c.hasChanged}, jobwire.Hello{Rows: true})
		l.keepsSaved.Store(c.isKept)
		l.partial = &partialResult{Partial: &jobwire.Partial{Replaces: c.replaces}}

		sendSaves(t, se, "a")
		if c.hasChanged {
			if err := se.takeSave(&jobwire.Message{Data: []byte("b"), Answer: "label"}); err != nil {
				t.Fatal(err)
			}
		}

		se.replacePrevious(l)
		if previous.isDiscarded != c.want {
			t.Errorf("%s: got discarded=%v, want %v", name, previous.isDiscarded, c.want)
		}
	}
}

func TestResultRefusesSavedBytesThatDoNotFit(t *testing.T) {
	for name, c := range map[string]struct {
		bytes         int
		more, hasRows bool
	}{
		"negative":    {bytes: -1, hasRows: true},
		"too many":    {bytes: 3, hasRows: true},
		"a stream":    {bytes: 1, more: true, hasRows: true},
		"whole files": {bytes: 1},
	} {
		se, _ := holding(t, &fullBucket{}, changingFile{}, jobwire.Hello{Rows: c.hasRows})

		err := se.takeResult(&jobwire.Message{Data: []byte("ab"), SavedBytes: c.bytes, More: c.more})
		if err == nil || wire.AsError(err).Field != "saved_bytes" {
			t.Errorf("%s: got %v, want an error in saved_bytes", name, err)
		}
	}
}
