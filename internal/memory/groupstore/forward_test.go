package groupstore_test

import (
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// stageIndex is the Raft index at which withStage maps stageSource.
const stageIndex = 3

// withStage returns a consumer of the group "stage", and one of the group g that reads what it forwards.
func withStage(t *testing.T, c *cluster) (stage, next groupstore.Consumer) {
	t.Helper()
	beginStay(t, c, source, stageIndex)
	beginStay(t, c, stageSource, stageIndex)
	return consume(t, c, "stage", "S", 10, source), consume(t, c, "g", "A", 10, stageSource)
}

func forward(t *testing.T, c *cluster, stage groupstore.Consumer, marks ...groupstore.Mark) {
	t.Helper()
	for _, mark := range marks {
		must(t, c.Forward(t.Context(), stage, groupstore.Forwarding{Mark: mark, To: stageSource, Index: stageIndex}))
	}
}

func TestForwardHandsFrameOnOnce(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	write(t, c, source, 1)
	original := wantNext(t, c, stage, 1, 0)

	f := groupstore.Forwarding{Mark: original.Mark, To: stageSource, Index: stageIndex, Format: "bgr24", Meta: []byte(`{"a":1}`)}
	must(t, c.Forward(t.Context(), stage, f))
	must(t, c.Forward(t.Context(), stage, f))
	wantCounters(t, c, "stage", counters{Acknowledged: 1})
	wantCounters(t, c, "g", counters{Waiting: 1})
	if got := stateOf(t, c, "stage").Sources[0].Forwarded; got != 1 {
		t.Errorf("got %d forwarded frames, want 1", got)
	}

	got := wantNext(t, c, next, 1, 0)
	if got.Frame != keyOf(stageSource, 1) || !got.Time.Equal(original.Time) || got.Format != "bgr24" || string(got.Meta) != `{"a":1}` {
		t.Errorf("got %+v, want the stage's name, format and meta, and the time %v", got, original.Time)
	}
	if sizes := rdb.SMembers(t.Context(), framewrite.SizesPrefix+string(stageSource)).Val(); !slices.Equal(sizes, []string{"8x8"}) {
		t.Errorf("got the known sizes %q, want 8x8", sizes)
	}
}

func TestForwardKeepsOnlyOriginalsThatOthersNeed(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	write(t, c, source, 1, 2)

	forward(t, c, stage, wantTaken(t, c, stage, 1, 2)...)
	wantStored(t, rdb, source, 2) // for the history
	wantStored(t, rdb, stageSource, 1, 2)

	acknowledge(t, c, next, wantTaken(t, c, next, 1, 2))
	wantStored(t, rdb, stageSource, 2)
}

func TestForwardWaitsForThePlanOfTheNextGroups(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, _ := withStage(t, c)
	write(t, c, source, 1)

	f := groupstore.Forwarding{Mark: wantNext(t, c, stage, 1, 0).Mark, To: stageSource, Index: stageIndex + 1}
	wantError(t, "Forward", c.Forward(t.Context(), stage, f), groupstore.ErrUnplanned)
	wantCounters(t, c, "stage", counters{Pending: 1})
	wantStored(t, rdb, stageSource)
}

func TestForwardCountsOverwrittenFrameAsLost(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, _ := withStage(t, c)
	write(t, c, source, 1)
	marks := wantTaken(t, c, stage, 1)
	write(t, c, source, 1) // a restarted writer

	forward(t, c, stage, marks...)
	wantCounters(t, c, "stage", counters{Lost: 1, Waiting: 1})
	wantStored(t, rdb, stageSource)
}

func TestForwardSharesLocalPixels(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	const descriptor = `{"node":"n1","id":"P","sizes":{"8x8":4}}`
	write(t, c, source, 1)
	must(t, rdb.Del(t.Context(), key(1).Data("8x8")).Err())
	must(t, rdb.Set(t.Context(), framewrite.DescriptorKey(key(1)), descriptor, 0).Err())

	forward(t, c, stage, wantTaken(t, c, stage, 1)...)
	name := wantNext(t, c, next, 1, 0).Frame
	if got := rdb.Get(t.Context(), framewrite.DescriptorKey(name)).Val(); got != descriptor {
		t.Errorf("got the descriptor %q, want %q", got, descriptor)
	}
	if got := rdb.SMembers(t.Context(), groupstore.NamesPrefix+"P").Val(); !slices.Equal(got, []string{name.String()}) {
		t.Errorf("got the names %q for the pixels, want %s", got, name)
	}
}

func TestForwardKeepsFrameInTheStayOfItsOriginal(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	stage, next := withStage(t, c)
	write(t, c, source, 1)

	// The source leaves and returns before the stage has forwarded frame 1.
	beginStay(t, c, source, 7)
	beginStay(t, c, stageSource, 7)
	write(t, c, source, 5)
	forward(t, c, stage, wantTaken(t, c, stage, 1, 5)...)

	openStay(t, c, stageSource, stageIndex)
	wantTaken(t, c, next, 1)
}

func TestForwardKeepsTheStayThroughAnInsertedStage(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	beginStay(t, c, source, stageIndex)
	beginStay(t, c, stageSource, stageIndex)
	inserted, next := consume(t, c, "new", "N", 10, source), consume(t, c, "g", "A", 10, stageSource)
	write(t, c, source, 1)

	// The source leaves and returns. Only then does the inserted stage get a source of its own.
	beginStay(t, c, source, 7)
	beginStay(t, c, stageSource, 7)
	write(t, c, source, 5)
	beginStay(t, c, "new.cam", 9)
	stage := consume(t, c, "stage", "S", 10, "new.cam")

	for _, mark := range wantTaken(t, c, inserted, 1, 5) {
		must(t, c.Forward(t.Context(), inserted, groupstore.Forwarding{Mark: mark, To: "new.cam", Index: 9}))
	}
	forward(t, c, stage, wantTaken(t, c, stage, 1, 5)...)

	openStay(t, c, stageSource, stageIndex)
	wantTaken(t, c, next, 1)
}

func TestForwardKeepsTheStayThroughAStageThatWasInsertedElsewhere(t *testing.T) {
	t.Parallel()
	_, c := single(t)
	beginStay(t, c, source, stageIndex)
	beginStay(t, c, stageSource, stageIndex)
	inserted, next := consume(t, c, "new", "N", 10, source), consume(t, c, "g", "A", 10, stageSource)
	write(t, c, source, 1)

	// The source returns once more, and leaves again. So the inserted stage's source has no stay here.
	beginStay(t, c, source, 7)
	beginStay(t, c, stageSource, 7)
	stage := consume(t, c, "stage", "S", 10, "new.cam")

	must(t, c.Forward(t.Context(), inserted, groupstore.Forwarding{Mark: wantTaken(t, c, inserted, 1)[0], To: "new.cam", Former: true}))
	must(t, c.Forward(t.Context(), stage, groupstore.Forwarding{Mark: wantTaken(t, c, stage, 1)[0], To: stageSource, Former: true}))

	openStay(t, c, stageSource, stageIndex)
	wantTaken(t, c, next, 1)
}

func TestForwardCarriesTheIDOfLocalPixels(t *testing.T) {
	t.Parallel()
	rdb, c := single(t)
	stage, next := withStage(t, c)
	beginStay(t, c, "g.cam", stageIndex)
	last := consume(t, c, "last", "L", 10, "g.cam")

	write(t, c, source, 1, 2)
	must(t, rdb.Del(t.Context(), key(1).Data("8x8")).Err())
	must(t, rdb.Set(t.Context(), "framedb:local:"+key(1).String(), `{"id":"PIXELS1"}`, 0).Err())
	forward(t, c, stage, wantTaken(t, c, stage, 1, 2)...)

	for i, want := range []string{"PIXELS1", ""} {
		first := wantNext(t, c, next, uint64(i+1), 0)
		data := []wire.NamedData{{Name: "mask", Bytes: []byte("x")}}
		must(t, c.Forward(t.Context(), next, groupstore.Forwarding{Mark: first.Mark, To: "g.cam", Index: stageIndex, Data: data}))

		second := wantNext(t, c, last, uint64(i+1), 0)
		if groupstore.LocalID(&first) != want || groupstore.LocalID(&second) != want || len(second.Sizes) != 1 || len(groupstore.NamesOf(&second)) != 1 {
			t.Errorf("got %+v and %+v, want the ID %q, one size and one name", first, second, want)
		}
	}
}
