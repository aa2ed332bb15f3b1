package objectguard

import (
	"bytes"
	"context"
	"errors"
	"io"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// newGuard returns the guard of an empty instance "disk" of 100 MiB, in which a source is recorded.
func newGuard(t *testing.T) *Guard {
	s := state.New()
	for i, cmd := range []state.Command{
		state.RegisterNode{Node: wire.Node{Name: "n", Tags: []wire.NodeTag{"t"}}},
		state.CreateStorage{ID: "disk", Spec: wire.StorageSpec{NodeTag: "t", StorageSize: "100Mi"}},
		state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "disk"}}},
	} {
		encoded, err := state.Encode(cmd, "", time.Unix(1, 0))
		if res := s.Apply(uint64(i+1), encoded); err != nil || res.Err != nil {
			t.Fatal(err, res.Err)
		}
	}
	return New(Config{View: s.View, Usage: func(context.Context, wire.FrameDBID) (int64, error) { return 0, nil }})
}

func TestRoomIsSharedByConcurrentWrites(t *testing.T) {
	g, narrow := newGuard(t), &web.Scope{}
	reserve := func(scope *web.Scope, id wire.FrameDBID, mebibytes int64, want error) Admission {
		t.Helper()
		room, err := g.Admit(t.Context(), Write{Scope: scope, Into: id, Size: mebibytes << 20, From: FromReserved})
		if !errors.Is(err, want) {
			t.Fatalf("%d MiB in %s: got %v, want %v", mebibytes, id, err, want)
		}
		return room
	}
	reserve(nil, "disk", 99, nil)
	reserve(narrow, "unused", 99, nil)
	first := reserve(narrow, "disk", 60, nil)
	reserve(narrow, "disk", 20, wire.ErrDiskFull)
	streamed := reserve(narrow, "disk", -1, nil)
	first.Release() // its bytes were written after the other write had measured
	if n, err := io.Copy(io.Discard, streamed.Reader(bytes.NewReader(make([]byte, 11<<20)))); !errors.Is(err, wire.ErrDiskFull) || n < 5<<20 {
		t.Errorf("a body of unknown size ended after %d bytes with %v", n, err)
	}
	streamed.Release()
	reserve(narrow, "disk", 60, nil)
}
