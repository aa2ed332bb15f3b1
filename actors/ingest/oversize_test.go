package ingest

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
)

func frameOfLength(n, length int) ingest.Frame {
	f := frame(source, n)
	f.Sizes = []ingest.Size{{Name: "1x1", Data: make([]byte, length)}}
	return f
}

// spoolFor makes the target refuse all writes, and ingests frames.
func (fx *fixture) spoolFor(target Target, fs ...ingest.Frame) {
	fx.t.Helper()
	target.Destination = &gatedDestination{refuse: wire.Errorf(wire.CodeUnavailable, "down")}
	fx.routes.set(source, Settings{}, target)
	fx.take(master, fs...)
}

// wantDeadLetter fails unless the frame is the only one in the dead-letter directory.
func (fx *fixture) wantDeadLetter(f ingest.Frame) {
	fx.t.Helper()
	dir, count := fx.service.DeadLetters()
	found, _ := filepath.Glob(filepath.Join(dir, "*"))
	if count != 1 || len(found) != 1 {
		fx.t.Fatalf("got %d dead letters in %q, want 1", count, found)
	}

	key, _ := os.ReadFile(filepath.Join(found[0], deadLetterKey))
	data, _ := os.ReadFile(filepath.Join(found[0], f.Sizes[0].Name))
	if string(key) != f.Key.String()+"\n" || !bytes.Equal(data, f.Sizes[0].Data) {
		fx.t.Errorf("got %q with %d bytes, want %s with its data", key, len(data), f.Key)
	}
}

func TestFrameAboveMaxMemoryIsRefusedUnlessItsSourceIsLocal(t *testing.T) {
	t.Parallel()
	fx := newFixture(t, nil)
	target := fx.target("rack-1")
	target.MaxMemory = 1000
	fx.routes.set(source, Settings{}, target)

	for _, level := range []ingest.Level{received, master, durable} {
		got, err := fx.service.Ingest(t.Context(), source, []ingest.Frame{frameOfLength(1, 1001), frameOfLength(2, 10)}, Options{Level: level})
		if err != nil || got[0].Error == nil || got[0].Error.Code != wire.CodeTooLarge || got[1].Error != nil {
			t.Errorf("%v: got %+v and %v, want only the first frame refused as too large", level, got, err)
		}
	}

	target.Local = true
	fx.routes.set(source, Settings{}, target)
	fx.take(master, frameOfLength(1, 1001))
}

func TestSpooledFrameAboveMaxMemoryBlocksNoLaterFrame(t *testing.T) {
	t.Parallel()
	const maxMemory = 4 << 20
	fx := newFixture(t, nil)
	if err := fx.rdb().ConfigSet(t.Context(), "maxmemory", fmt.Sprint(maxMemory)).Err(); err != nil {
		t.Fatal(err)
	}

	// Together, the later frames exceed max_memory too.
	fs := []ingest.Frame{frameOfLength(0, maxMemory+1)}
	for n := range 8 {
		fs = append(fs, frameOfLength(n+1, maxMemory/8))
	}
	target := fx.target("rack-1")
	fx.spoolFor(target, fs...)

	target.MaxMemory = maxMemory
	fx.routes.set(source, Settings{}, target)
	for _, f := range fs[1:] {
		fx.eventually("a later frame is stored", func() error { return fx.checkStored(f, "1") })
		fx.rdb().Del(t.Context(), f.Key.Data("1x1"))
	}
	fx.wantDeadLetter(fs[0])
}
