package unreadable

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

var errFails = wire.Errorf(wire.CodeUnavailable, "status 503")

// script is a probe with a letter for each call: x fails, h hangs for 15 s, g is gone, and a dot succeeds.
// The last letter repeats.
type script struct {
	answers string
	calls   int
}

func (s *script) probe(ctx context.Context) error {
	answer := s.answers[min(s.calls, len(s.answers)-1)]
	s.calls++

	switch answer {
	case '.':
		return nil
	case 'g':
		return wire.ErrNotFound
	case 'h':
		select {
		case <-time.After(15 * time.Second):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return errFails
}

func explain(ctx context.Context, j *Judge, key objects.Key, object, neighbors *script) error {
	return j.Explain(ctx, Read{
		Place: "disk", Key: key, Again: object.probe, Recheck: object.probe,
		Neighbors: func(context.Context) (Probe, error) { return neighbors.probe, nil },
	}, errFails)
}

func TestJudgeBlamesOnlyWhatKeepsFailingAlone(t *testing.T) {
	for name, c := range map[string]struct {
		object, neighbors string
		want              wire.Code
		repeats           int
	}{
		"a bad object":                     {"x", ".", wire.CodeCorrupt, 3},
		"an object that hangs":             {"h", ".", wire.CodeCorrupt, 1},
		"a fault that passes":              {"xx.", ".", "", 3},
		"an object that is deleted":        {"g", ".", wire.CodeNotFound, 1},
		"an outage":                        {"x", "x", wire.CodeUnavailable, 0},
		"an outage that hangs":             {"h", "h", wire.CodeUnavailable, 0},
		"an outage that begins at one key": {"x", "...x", wire.CodeUnavailable, 3},
	} {
		synctest.Test(t, func(t *testing.T) {
			var j Judge
			object := &script{answers: c.object}

			err := explain(t.Context(), &j, "a", object, &script{answers: c.neighbors})
			if wire.CodeOf(err) != c.want || object.calls != c.repeats {
				t.Errorf("%s: got %v after %d repeats, want %q after %d", name, err, object.calls, c.want, c.repeats)
			}

			faults, outage := j.Faults("disk", "the disk"), j.Outage("disk")
			if (faults != "") != (c.want == wire.CodeCorrupt) || (outage != "") != (c.want == wire.CodeUnavailable) {
				t.Errorf("%s: got the faults %q and the outage %q beside %v", name, faults, outage, err)
			}
		})
	}
}

func TestJudgeSparesAStorageThatFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j Judge
		object, neighbors := &script{answers: "x"}, &script{answers: "x."}

		for range 100 {
			explain(t.Context(), &j, "a", object, neighbors)
		}
		if neighbors.calls != 1 {
			t.Errorf("got %d probes in an outage, want 1", neighbors.calls)
		}

		<-time.After(outageLife)
		for range 100 {
			if err := explain(t.Context(), &j, "a", object, neighbors); !errors.Is(err, wire.ErrCorrupt) {
				t.Fatalf("got %v after the outage, want ErrCorrupt", err)
			}
		}
		for range 100 {
			j.Recheck(t.Context(), []Place{"disk"})
		}
		if object.calls != rounds {
			t.Errorf("got %d further reads of a bad object, want %d", object.calls, rounds)
		}
	})
}

func TestJudgeForgetsWhatIsRepairedOrGone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var j Judge
		want := func(words string) {
			t.Helper()
			if got := j.Faults("disk", "the disk"); !strings.HasPrefix(got, words) || (words == "") != (got == "") {
				t.Errorf("got %q, want %q", got, words)
			}
		}

		for i := range 2 * maxObjects {
			later := "xxx" + []string{".", "g"}[i%2]
			explain(t.Context(), &j, objects.Key(fmt.Sprint(i)), &script{answers: later}, &script{answers: "."})
		}
		explain(t.Context(), &j, "bad", &script{answers: "x"}, &script{answers: "."})
		want(`at least 10 objects of the disk cannot be read, such as "11": status 503`)

		j.Recheck(t.Context(), []Place{"disk"})
		want(`object "bad" of the disk`)
		j.Recheck(t.Context(), nil)
		want("")
	})
}
