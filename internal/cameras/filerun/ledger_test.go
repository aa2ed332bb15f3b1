package filerun

import (
	"os"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
)

// beginFile returns a ledger that has taken the first frame of its only file.
func beginFile(t *testing.T) (*ledger, *Options) {
	t.Helper()
	o := resumeOptions(t, files(t, map[string][]byte{"a": nil}))
	l, inputs := beginCall(t, o)

	l.begin(inputs[0])
	l.identify(objects.SumOf(nil))
	l.take(0)
	return l, o
}

func TestLedgerRepeatsAFileThatWasNotReadToItsEnd(t *testing.T) {
	for _, isDamaged := range []bool{false, true} {
		l, o := beginFile(t)
		_, err := l.finish([]client.FinishedFrame{{Index: 0}})
		must(t, err)
		if isDamaged {
			l.end(true)
		}
		must(t, l.close())

		if got := namesOf(finishCall(t, o)); got != "a" {
			t.Errorf("damaged %v: got %q, want a", isDamaged, got)
		}
	}
}

func TestLedgerStartsAChangedFileAtItsFirstFrame(t *testing.T) {
	l, o := beginFile(t)
	_, err := l.finish([]client.FinishedFrame{{Index: 0}})
	must(t, err)
	must(t, l.close())

	l, inputs := beginCall(t, o)
	defer l.close()

	l.begin(inputs[0])
	l.identify(objects.SumOf([]byte("changed")))
	if !l.take(0) {
		t.Error("the first frame is skipped, want it sent")
	}
}

func TestLedgerReportsAFailedWrite(t *testing.T) {
	l, o := beginFile(t)
	defer l.close()

	readOnly, err := os.Open(o.Resume)
	must(t, err)
	l.progress.journal.unlock()
	l.progress.journal.file = readOnly

	if _, err := l.finish([]client.FinishedFrame{{Index: 0}}); err == nil {
		t.Error("got no error, want that of the write")
	}
}

func TestLedgerBoundsTheLeadWithinAFile(t *testing.T) {
	l, _ := beginFile(t)
	defer l.close()

	for i, want := range []bool{false, true} {
		l.take(int64(i + 1))
		if index, got := l.laggard(2); index != 0 || got != want {
			t.Errorf("frame %d: got %d and %v, want 0 and %v", i+1, index, got, want)
		}
	}
}
