package recording

import (
	"bytes"
	"context"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// deadNode has taken bodies, but does not return them.
type deadNode struct{ bodies.Store }

func (deadNode) Open(context.Context, bodies.Section) (io.ReadCloser, error) {
	return nil, wire.Errorf(wire.CodeUnavailable, "the node is down")
}

func TestFindLeavesOutABucketWithoutItsFiles(t *testing.T) {
	t.Parallel()
	server := mysqltest.Start(t)
	alive := buckettest.New(t, server)
	dead := buckettest.New(t, server, func(b *bodies.Bucket) { b.Store = deadNode{b.Store} })

	put := func(store *objects.Store, from float64, size int) {
		s := Segment{Period: period(from, from+10), Kind: wire.RecordedFrames, Frames: 10, Bytes: int64(size)}
		must(0, Put(t.Context(), store, "gate", &s, bytes.NewReader(make([]byte, size)), time.Hour, time.Time{}))(t)
	}
	put(alive.Store, 0, bodies.MaxInline+1)
	put(dead.Store, 10, 1)
	put(dead.Store, 20, bodies.MaxInline+1)
	instances := []Instance{
		{ID: "alive", Store: alive.Store, Patience: time.Minute, ProbeAbove: bodies.MaxInline},
		{ID: "dead", Store: dead.Store, Patience: time.Minute, ProbeAbove: bodies.MaxInline},
	}

	found := must(Find(t.Context(), instances, "gate", period(0, 30), at(99)))(t)
	if len(found.Segments) != 1 || !slices.Equal(found.Gaps, []wire.Period{period(10, 30)}) || !slices.Equal(found.Unreachable, []wire.FrameDBID{"dead"}) {
		t.Errorf("got %+v, want one segment, a gap and the dead bucket", found)
	}
}

func TestMarksNameUnreachableInstances(t *testing.T) {
	t.Parallel()
	a := newArchive(t, mysqltest.Start(t))
	must(0, putResults(t, a.Instance.Store, 0, false, `{"label":"car"}`))(t)
	both := []Instance{a.Instance, {ID: "down", Store: a.Instance.Store}} // without patience, it cannot answer

	results := must(FindResults(t.Context(), both, "detector.gate", period(0, 60), at(99)))(t)
	if marks := must(results.Marks(t.Context()))(t); marks.Results != 1 || !slices.Equal(marks.Unreachable, []wire.FrameDBID{"down"}) {
		t.Errorf("got %+v, want one result and the instance that is down", marks)
	}
}

func TestSpansUseACopiedSegmentOnce(t *testing.T) {
	s := Segment{Period: period(0, 10), Kind: wire.RecordedVideo, Frames: 250, Instance: "archive-a", Node: "n", Connection: "c"}
	again := s
	again.Instance = "archive-b"

	if got := spansOf([]Segment{s, again}, period(0, 10)); len(got) != 1 || len(got[0].segments) != 1 {
		t.Errorf("got %+v, want one segment", got)
	}
}
