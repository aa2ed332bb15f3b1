package groupstore_test

import (
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// orderWait is so long that only TendOrder ends it.
const orderWait = time.Hour

// pool is a stage with spread, and a reader behind it.
type pool struct {
	*cluster
	t                *testing.T
	rdb              *redis.Client
	slow, fast, next groupstore.Consumer
	marks            map[int]groupstore.Mark // by the frame's number
}

func newPool(t *testing.T) *pool {
	t.Parallel()
	rdb, c := single(t)
	beginStay(t, c, source, stageIndex)
	beginStay(t, c, stageSource, stageIndex)

	p := &pool{cluster: c, t: t, rdb: rdb, next: consume(t, c, "g", "A", 1000, stageSource), marks: map[int]groupstore.Mark{}}
	p.slow, p.fast = p.worker("slow"), p.worker("fast")
	return p
}

func (p *pool) worker(id string) groupstore.Consumer {
	m := groupstore.Consumer{Group: "stage", ID: id}
	j := groupstore.Join{Consumer: m, KeepLast: 100, Spread: true, For: time.Hour, Info: []byte(`{"sources":["*"]}`), Sources: []wire.SourceID{source}}
	_, err := p.JoinGroup(p.t.Context(), j)
	must(p.t, err)
	return m
}

// hold writes a frame, and lets a worker take it.
func (p *pool) hold(m groupstore.Consumer, n int) {
	p.t.Helper()
	write(p.t, p.cluster, source, n)
	p.marks[n] = wantNext(p.t, p.cluster, m, uint64(n), 0).Mark
}

func (p *pool) forward(m groupstore.Consumer, n int) {
	p.t.Helper()
	f := withData(p.marks[n])
	f.OrderWait = orderWait
	must(p.t, p.Forward(p.t.Context(), m, f))
}

// overtake lets the slow worker hold frame 1, while the fast one forwards those up to last. It returns their numbers.
func (p *pool) overtake(last int) (numbers []int) {
	p.t.Helper()
	p.hold(p.slow, 1)
	for n := 2; n <= last; n++ {
		p.hold(p.fast, n)
		p.forward(p.fast, n)
		numbers = append(numbers, n)
	}

	p.want()
	return numbers
}

// want checks all frames that wait for the reader.
func (p *pool) want(numbers ...int) {
	p.t.Helper()
	for _, n := range numbers {
		d := wantNext(p.t, p.cluster, p.next, uint64(n), 0)
		wantData(p.t, p.rdb, d, p.marks[n])
		acknowledge(p.t, p.cluster, p.next, []groupstore.Mark{d.Mark})
	}
	wantTaken(p.t, p.cluster, p.next)
}

func (p *pool) wantNothingParked() {
	p.t.Helper()
	wantNoKeys(p.t, p.rdb, "framedb:parked*", "framedb:steps:*", "framedb:values:*", "framedb:held:stage:*")
}

func (p *pool) wantOutOfOrder(want int64) {
	p.t.Helper()
	if got := stateOf(p.t, p.cluster, "stage").Sources[0].OutOfOrder; got != want {
		p.t.Errorf("got %d frames out of order, want %d", got, want)
	}
}

func TestPoolHandsOnInOrderHoweverFramesEnd(t *testing.T) {
	p, random := newPool(t), rand.New(rand.NewPCG(1, 2))
	workers := []groupstore.Consumer{p.slow, p.fast}
	const batch = 8
	for first := 0; first < 20*batch; first += batch {
		for i := range batch {
			p.hold(workers[i%2], first+i)
		}

		var forwarded []int
		for _, i := range random.Perm(batch) {
			m, n := workers[i%2], first+i
			switch random.IntN(6) {
			case 0:
				acknowledge(t, p.cluster, m, []groupstore.Mark{p.marks[n]})
			case 1:
				_, err := p.Deliver(t.Context(), m, groupstore.Demand{Frames: 1, Most: 64, Done: []groupstore.Mark{p.marks[n]}})
				must(t, err)
			default:
				p.forward(m, n)
				p.forward(m, n)
				forwarded = append(forwarded, n)
			}
		}

		slices.Sort(forwarded)
		p.want(forwarded...)
	}
	p.wantOutOfOrder(0)
	p.wantNothingParked()
}

func TestPoolKeepsParkedFramesWhenItsWorkersDie(t *testing.T) {
	p := newPool(t)
	p.overtake(3)
	leave(t, p.cluster, p.fast)
	leave(t, p.cluster, p.slow)
	wantCounters(t, p.cluster, "stage", counters{Waiting: 1, Pending: 2})

	successor := p.worker("successor")
	wantTaken(t, p.cluster, successor, 1)
	p.forward(successor, 1)
	p.want(1, 2, 3)
	wantCounters(t, p.cluster, "stage", counters{Acknowledged: 3})
}

func TestPoolGoesOnWhenTheOldestFrameFails(t *testing.T) {
	p := newPool(t)
	p.overtake(2)
	holder, other := p.slow, p.fast
	for range groupstore.MaxFailures {
		p.want()
		returnFrames(t, p.cluster, holder, groupstore.Return{}, p.marks[1])
		holder, other = other, holder
		take(t, p.cluster, holder, 1)
	}
	p.want(2)
}

func TestPoolParksSixteenFramesOfACamera(t *testing.T) {
	p := newPool(t)
	parked := p.overtake(17)
	p.hold(p.fast, 18)
	p.forward(p.fast, 18)
	p.want(append(parked, 18)...)

	p.forward(p.slow, 1)
	p.want(1)
	p.wantOutOfOrder(1)
}

func TestPoolWaitsOnceForAWorkerThatHangs(t *testing.T) {
	p := newPool(t)
	p.overtake(2)
	must(t, p.TendOrder(t.Context(), 0))
	p.want()
	must(t, p.TendOrder(t.Context(), orderWait))
	p.want(2)

	p.hold(p.fast, 3)
	p.forward(p.fast, 3)
	p.want(3)
}

func TestPoolParksFramesOfARunWithoutALimit(t *testing.T) {
	p := newPool(t)
	r := beginRun(t, p.cluster, awaiting("R", "stage"))
	parked := p.overtake(20)
	must(t, p.TendOrder(t.Context(), orderWait))

	r.update.Frames, r.update.Progress = 20, true
	if got := r.close(); got.Over || len(got.Unfinished) != 20 {
		t.Errorf("got %+v, want 20 unfinished frames", got)
	}

	p.forward(p.slow, 1)
	p.want(append([]int{1}, parked...)...)
	if got := r.heartbeat(); !got.Over || got.Error != "" {
		t.Errorf("got %+v, want a run that has succeeded", got)
	}
}

func TestPoolCountsAParkedFrameThatIsDeleted(t *testing.T) {
	p := newPool(t)
	p.overtake(3)
	must(t, p.rdb.Del(t.Context(), key(2).Count()).Err())

	p.forward(p.slow, 1)
	p.want(1, 3)
	wantCounters(t, p.cluster, "stage", counters{Acknowledged: 2, Lost: 1})
	p.wantNothingParked()
}

func TestPoolHandsOnParkedFramesWhenItEnds(t *testing.T) {
	p := newPool(t)
	p.overtake(3)
	leave(t, p.cluster, p.fast)
	leave(t, p.cluster, p.slow)

	must(t, p.rdb.ZAdd(t.Context(), "framedb:ends", redis.Z{Member: "stage"}).Err())
	_, _, err := p.EndGroup(t.Context())
	must(t, err)
	p.want(2, 3)
	p.wantNothingParked()
}

// abandonRun leaves frame 1 of a run waiting and two frames parked, without any worker.
func (p *pool) abandonRun() {
	p.t.Helper()
	beginRun(p.t, p.cluster, awaiting("R", "stage"))
	p.overtake(3)
	leave(p.t, p.cluster, p.fast)
	leave(p.t, p.cluster, p.slow)
}

func TestPoolFinishesARunAfterItGivesUpSpread(t *testing.T) {
	p := newPool(t)
	p.abandonRun()
	must(t, p.Revise(t.Context(), "stage", groupstore.GroupPlan{KeepLast: 100, Revised: 100}))
	successor := consume(t, p.cluster, "stage", "successor", 100)
	assign(t, p.cluster, "stage", successor.ID)
	must(t, p.TendOrder(t.Context(), 0))

	wantTaken(t, p.cluster, successor, 1)
	p.forward(successor, 1)
	p.want(1, 2, 3)
	p.wantNothingParked()
}

func TestPoolHandsOnParkedFramesOfASourceThatItGivesUp(t *testing.T) {
	p := newPool(t)
	p.abandonRun()
	must(t, p.GiveUpSource(t.Context(), "stage", source, 100))

	ended, err := p.NeglectSources(t.Context(), "stage", stateOf(t, p.cluster, "stage").Generation, []wire.SourceID{source})
	if err != nil || len(ended) != 1 {
		t.Fatalf("got %q and %v, want the source ended", ended, err)
	}
	p.want(2, 3)
	p.wantNothingParked()
}

func TestPoolDoesNotWaitForAnOvertakenFrameThatReturns(t *testing.T) {
	p := newPool(t)
	p.overtake(2)
	must(t, p.TendOrder(t.Context(), orderWait))
	p.hold(p.fast, 3)
	leave(t, p.cluster, p.slow)

	p.forward(p.fast, 3)
	p.want(2, 3)
}

// The workers finish frames at random and take new ones, so the window is always full.
func TestPoolKeepsTheOrderOfAWideWindow(t *testing.T) {
	p, random := newPool(t), rand.New(rand.NewPCG(3, 4))
	beginRun(t, p.cluster, awaiting("R", "stage"))
	const window, frames = 60, 240

	var held, forwarded []int
	holders := map[int]groupstore.Consumer{}
	for written := 0; written < frames || len(held) > 0; {
		for written < frames && len(held) < window {
			written++
			p.hold(p.fast, written)
			held, holders[written] = append(held, written), p.fast
		}

		i := random.IntN(len(held))
		n := held[i]
		switch fate := random.IntN(6); {
		case fate == 0 && holders[n] == p.fast:
			returnFrames(t, p.cluster, p.fast, groupstore.Return{}, p.marks[n])
			must(t, p.TendOrder(t.Context(), orderWait))
			wantTaken(t, p.cluster, p.slow, uint64(n))
			holders[n] = p.slow
			continue
		case fate == 1:
			acknowledge(t, p.cluster, holders[n], []groupstore.Mark{p.marks[n]})
		default:
			p.forward(holders[n], n)
			forwarded = append(forwarded, n)
		}
		held = slices.Delete(held, i, i+1)

		slices.Sort(forwarded)
		due := len(forwarded)
		if len(held) > 0 {
			due, _ = slices.BinarySearch(forwarded, held[0])
		}
		p.want(forwarded[:due]...)
		forwarded = forwarded[due:]
	}

	p.wantOutOfOrder(0)
	p.wantNothingParked()
}

func TestPoolListsItsWindowOnceForAllItsFrames(t *testing.T) {
	p := newPool(t)
	beginRun(t, p.cluster, awaiting("R", "stage"))
	var numbers []int
	for n := 1; n <= 60; n++ {
		p.hold(p.fast, n)
		numbers = append(numbers, n)
	}

	commands, _ := workOf(t, p.rdb, func() {
		for n := 1; n < len(numbers); n += 2 {
			p.forward(p.fast, n+1)
			p.forward(p.fast, n)
		}
	})
	if commands["zrange"] > 4 {
		t.Errorf("got the commands %v, want one list of the pending frames", commands)
	}
	p.want(numbers...)
}

func TestPoolWaitsForAReturnedFrameWithoutListingItsWindow(t *testing.T) {
	p := newPool(t)
	beginRun(t, p.cluster, awaiting("R", "stage"))
	const last = 40
	for n := 1; n <= last; n++ {
		p.hold(p.fast, n)
	}
	returnFrames(t, p.cluster, p.fast, groupstore.Return{}, p.marks[1])

	numbers := []int{1}
	commands, _ := workOf(t, p.rdb, func() {
		for n := 2; n <= last; n++ {
			p.forward(p.fast, n)
			numbers = append(numbers, n)
		}
	})
	if commands["zrange"] > 4 {
		t.Errorf("got the commands %v, want one list of the pending frames", commands)
	}

	p.want()
	wantTaken(t, p.cluster, p.slow, 1)
	p.forward(p.slow, 1)
	p.want(numbers...)
}

func TestPoolWaitsForAReturnedFrameBehindAnOvertakenOne(t *testing.T) {
	p := newPool(t)
	p.overtake(2)
	must(t, p.TendOrder(t.Context(), orderWait))
	p.want(2)

	p.hold(p.slow, 3)
	p.hold(p.fast, 4)
	leave(t, p.cluster, p.slow)
	p.forward(p.fast, 4)
	p.want()

	wantNext(t, p.cluster, p.fast, 1, 0)
	wantNext(t, p.cluster, p.fast, 3, 0)
	p.forward(p.fast, 3)
	p.want(3, 4)
}

func TestPoolDoesNotWaitForAFrameThatLibrary9HasFinished(t *testing.T) {
	p := newPool(t)
	p.overtake(2)

	// That library leaves the mark of the first pending frame as it is.
	must(t, p.rdb.HDel(t.Context(), "framedb:held:"+p.slow.ID, string(p.marks[1])).Err())
	must(t, p.rdb.HIncrBy(t.Context(), "framedb:group:stage", "p"+string(source), -1).Err())
	must(t, p.rdb.ZPopMin(t.Context(), "framedb:pending:stage:"+string(source)).Err())

	must(t, p.TendOrder(t.Context(), 0))
	p.want(2)
	p.wantNothingParked()
}

func TestPoolStoresItsTurnsOnlyWhileItMayNeedThem(t *testing.T) {
	p := newPool(t)
	p.overtake(3)
	wantNoKeys(t, p.rdb, "framedb:turns:*")

	for n := 4; n <= 40; n++ {
		p.hold(p.fast, n)
	}
	p.forward(p.fast, 4)
	if left, err := p.rdb.PTTL(t.Context(), "framedb:turns:stage:"+string(source)).Result(); err != nil || left <= 0 {
		t.Errorf("got %v and %v, want a list that expires", left, err)
	}

	leave(t, p.cluster, p.fast)
	leave(t, p.cluster, p.slow)
	must(t, p.rdb.ZAdd(t.Context(), "framedb:ends", redis.Z{Member: "stage"}).Err())
	_, _, err := p.EndGroup(t.Context())
	must(t, err)
	wantNoKeys(t, p.rdb, "framedb:turns:*")
}

func TestPoolKeepsTheOrderOfAHistoryThatItReadsAgain(t *testing.T) {
	p := newPool(t)
	const last = 20
	plan := groupstore.Plan{Index: stageIndex, Sources: []groupstore.SourcePlan{{Source: source, Stay: stageIndex, History: last}}}
	must(t, p.Subscribe(t.Context(), plan))
	for n := 1; n <= last; n++ {
		p.hold(p.fast, n)
	}
	for n := 1; n <= last; n++ {
		p.forward(p.fast, n)
		p.want(n)
	}

	turns := "framedb:turns:stage:" + string(source)
	left, err := p.rdb.Dump(t.Context(), turns).Result()
	must(t, err)
	if _, _, err := p.Unsubscribe(t.Context(), "stage", source, maxStay, false); err != nil {
		t.Fatal(err)
	}
	wantNoKeys(t, p.rdb, turns)
	must(t, p.rdb.Restore(t.Context(), turns, 0, left).Err()) // as library 11 leaves it

	j := groupstore.Join{Consumer: p.fast, KeepLast: 100, Spread: true, For: time.Hour, Last: 3, Info: []byte(`{"sources":["*"]}`), Sources: []wire.SourceID{source}}
	_, err = p.JoinGroup(t.Context(), j)
	must(t, err)
	wantTaken(t, p.cluster, p.fast, 18, 19, 20)

	p.forward(p.fast, 19)
	p.want()
	p.forward(p.fast, 18)
	p.want(18, 19)
}

func TestPoolStoresNoTurnsOfOvertakenFrames(t *testing.T) {
	p := newPool(t)
	const hung = 60
	for n := 1; n <= hung; n++ {
		p.hold(p.slow, n)
	}
	p.hold(p.fast, hung+1)
	p.forward(p.fast, hung+1)
	must(t, p.TendOrder(t.Context(), orderWait))

	p.hold(p.fast, hung+2)
	commands, _ := workOf(t, p.rdb, func() { p.forward(p.fast, hung+2) })
	if commands["rpush"] >= hung {
		t.Errorf("got the commands %v, want none for each overtaken frame", commands)
	}
	p.want(hung+1, hung+2)
}
