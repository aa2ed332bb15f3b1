package watch

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

func FuzzCursorIsReadOnlyWholeAndForItsPrefix(f *testing.F) {
	f.Add("", "", int64(0), int64(0), false)
	f.Add("in/", "in/ä b", int64(1<<62), int64(7), true)
	f.Add("x", strings.Repeat("k", objects.MaxKey), int64(-1), int64(1), false)

	f.Fuzz(func(t *testing.T, prefix, key string, epoch, batch int64, hasRestarted bool) {
		position := bodies.WatchPosition{Epoch: epoch, Tick: batch + 1, Batch: batch, After: objects.Key(key)}
		want := cursor{prefix: prefix, position: position, hasRestarted: hasRestarted}
		text := want.String()
		if got, err := parseCursor(prefix, text); got != want || err != nil || text[0] == '-' {
			t.Fatalf("got %+v and %v from %q, want %+v", got, err, text, want)
		}

		wrong := [][2]string{{prefix + "/", text}, {prefix, text + "AAAA"}, {prefix, key}, {prefix, "B" + text[1:]}}
		for n := range len(text) {
			wrong = append(wrong, [2]string{prefix, text[:n]})
		}
		for _, c := range wrong {
			if got, err := parseCursor(c[0], c[1]); !errors.Is(err, wire.ErrInvalidArgument) || wire.AsError(err).Field != "after" {
				t.Fatalf("got %+v and %v from %q, want a refusal", got, err, c)
			}
		}
	})
}

func TestCursorKeepsItsFormat(t *testing.T) {
	c := cursor{prefix: "in/", position: bodies.WatchPosition{Epoch: 1, Tick: 2, Batch: 3, After: "in/a"}}
	if got, want := c.String(), "AQAAAAAAAAAAAQAAAAAAAAACAAAAAAAAAAOhPCJcaW4vYQ"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
