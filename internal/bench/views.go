package main

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
)

const (
	// framesKept is how many frames the writer leaves in Redis; it removes as many at a
	// time.
	framesKept = 8
	// answerWithin is after how long a reader is taken for dead.
	answerWithin = 30 * time.Second
)

// measureViews has processes look at frames in shared memory, and read them by
// go-redis.
func measureViews(ctx context.Context, b *bench) error {
	if err := measureViewsThere(ctx, b); err != nil {
		return err
	}
	for _, c := range []viewCase{
		{size: 300 << 10, processes: 8, faster: 1.6, cpu: 0.6},
		{size: 6 << 20, processes: 8, faster: 4, cpu: 0.35},
		{size: 300 << 10, processes: 2, share: true, faster: 3},
		{size: 6 << 20, processes: 2, share: true, faster: 30},
		{size: 300 << 10, processes: 2, share: true, fromStart: true, faster: 1.4},
		{size: 6 << 20, processes: 2, share: true, fromStart: true, faster: 1.8},
	} {
		if !strings.Contains(c.String(), b.match) {
			continue
		}
		b.say("%v", c)
		if err := c.measure(ctx, b); err != nil {
			return fmt.Errorf("%v: %w", c, err)
		}
	}
	return nil
}

// viewCase is one comparison of many readers of one new frame after the other.
type viewCase struct {
	size      frameSize
	processes int  // that read each frame
	share     bool // FrameDB's writer puts the frame into shared memory
	fromStart bool // the time counts from the start of the write, not from its acknowledgement
	// faster is asked of the time to a view, and cpu of the processor time (0: nothing).
	faster, cpu float64
}

func (c viewCase) String() string {
	kind, since := "new", "acknowledgement"
	if c.share {
		kind = "shared"
	}
	if c.fromStart {
		since = "start"
	}
	return fmt.Sprintf("a %s frame of %v, %d readers, from the write's %s", kind, c.size, c.processes, since)
}

// viewing is a writer with its readers.
type viewing struct {
	*bench
	viewCase
	readers []*viewReader
	answers *os.File        // of all readers
	used    []time.Duration // by each reader
	value   []byte
	written uint64 // how many frames were
}

func (c viewCase) measure(ctx context.Context, b *bench) (err error) {
	v := &viewing{bench: b, viewCase: c, used: make([]time.Duration, c.processes), value: randomBytes(int(c.size))}
	v.value[0], v.value[len(v.value)-1] = frameEnds, frameEnds
	defer func() {
		for _, r := range v.readers {
			err = errors.Join(err, r.close())
		}
		err = errors.Join(err, v.unlink(context.WithoutCancel(ctx), 0))
	}()
	answers, theirEnd, err := os.Pipe()
	if err != nil {
		return err
	}
	defer answers.Close()
	defer theirEnd.Close()
	v.answers = answers
	for n := range c.processes {
		r, err := startViewReader(n, b.at.agent.socket(), v.near().socket, theirEnd)
		if err != nil {
			return err
		}
		v.readers = append(v.readers, r)
	}
	ours := contestant{by: "FrameDB ViewFrames", slot: func(ctx context.Context, d time.Duration) (sample, error) { return v.slot(ctx, byView, d) }}
	theirs := contestant{by: "go-redis GetToBuffer, unix", slot: func(ctx context.Context, d time.Duration) (sample, error) { return v.slot(ctx, byGoRedis, d) }}
	// A slot needs some frames, of which the largest take a few milliseconds each.
	slot := 4 * b.slot
	for _, warm := range []contestant{ours, theirs} {
		if _, err := warm.slot(ctx, 2*slot); err != nil {
			return err
		}
	}
	got, err := compare(ctx, b.rounds, slot, func(context.Context) error { return nil }, []contestant{ours, theirs})
	if err == nil {
		b.rows.add(c.rows(ours.by, theirs.by, got)...)
	}
	return err
}

// near is Redis through its unix socket.
func (b *bench) near() *target { return b.at.targets[len(b.at.targets)-1] }

// slot writes frames, one after the other, that all readers look at. The rate is
// what one reader could do if it waited for nobody: its median decides.
func (v *viewing) slot(ctx context.Context, way byte, d time.Duration) (sample, error) {
	cpu, err := v.cpu()
	if err != nil {
		return sample{}, err
	}
	var took []time.Duration
	n := 0
	for begin := time.Now(); n < minCalls || time.Since(begin) < d; n++ {
		some, err := v.frame(ctx, way)
		if err != nil {
			return sample{}, err
		}
		took = append(took, some...)
	}
	after, err := v.cpu()
	p50 := median(took)
	return sample{calls: float64(n), rate: 1 / p50.Seconds(), p50: p50, cpu: (after - cpu) / time.Duration(n), alloc: -1}, err
}

// frame writes one frame and returns how long after its acknowledgement each reader
// had it.
func (v *viewing) frame(ctx context.Context, way byte) ([]time.Duration, error) {
	v.written++
	since := monotonic()
	if _, err := v.at.db.PutFrame(ctx, newFrame(v.written), map[string][]byte{viewSize: v.value}, frames.PutOptions{Share: v.share && way == byView}); err != nil {
		return nil, err
	}
	if !v.fromStart {
		since = monotonic()
	}
	packet, err := binary.Append(nil, binary.LittleEndian, order{way, uint32(v.size), v.written, since})
	if err != nil {
		return nil, err
	}
	for _, r := range v.readers {
		if _, err := r.orders.Write(packet); err != nil {
			return nil, err
		}
	}
	v.answers.SetReadDeadline(time.Now().Add(answerWithin))
	all := make([]byte, answerSize*len(v.readers))
	if _, err := io.ReadFull(v.answers, all); err != nil {
		return nil, fmt.Errorf("a reader does not answer: %w", err)
	}
	took := make([]time.Duration, len(v.readers))
	for i := range took {
		var a answer
		if _, err := binary.Decode(all[i*answerSize:], binary.LittleEndian, &a); err != nil {
			return nil, err
		}
		took[i], v.used[a.Reader] = a.After, a.CPU
	}
	if v.written%framesKept == 0 {
		return took, v.unlink(ctx, framesKept)
	}
	return took, nil
}

// unlink removes the frames before the newest ones, so many of them.
func (v *viewing) unlink(ctx context.Context, newest uint64) error {
	var old []string
	for n := newest; n < 2*framesKept && n < v.written; n++ {
		old = append(old, newFrame(v.written-n).Count(), newFrame(v.written-n).Data(viewSize))
	}
	if len(old) == 0 {
		return nil
	}
	return v.near().redis.Unlink(ctx, old...).Err()
}

// cpu is what all processes have used: readers, agent, Redis and this one.
func (v *viewing) cpu() (time.Duration, error) {
	all, err := v.cpuWithServers()
	for _, used := range v.used {
		all += used
	}
	return all, err
}

// cpuWithServers is what this process, the agent and Redis have used.
func (b *bench) cpuWithServers() (time.Duration, error) {
	all := cpuOfThis()
	for _, pid := range append(b.at.agent.leftRedis(), b.at.agent.cmd.Process.Pid) {
		used, err := cpuTime(pid)
		if err != nil {
			return 0, err
		}
		all += used
	}
	return all, nil
}

func (c viewCase) rows(ours, theirs string, got [][]sample) []row {
	faster := ratios(got[0], got[1])
	// The system counts processor time in steps of 10 ms, so that all rounds are
	// taken together.
	cpu := [2]time.Duration{cpuOfFrame(got[0]), cpuOfFrame(got[1])}
	less := float64(cpu[0]) / float64(cpu[1])
	var rows []row
	for i, by := range []string{ours, theirs} {
		s := typical(got[i])
		rows = append(rows, row{
			Group: "views", Measured: c.String(), By: by, Result: float64(s.p50) / 1e3, Unit: "µs", P50: s.p50, CPU: cpu[i], Alloc: -1,
		})
	}
	if c.cpu > 0 {
		rows[0].Asked = &figure{Text: fmt.Sprintf("processor time of all ≤ %.2f of go-redis', is %.2f", c.cpu, less), Verdict: judge(less <= c.cpu)}
	}
	rows[1].Ratio, rows[1].Asked = &faster, atLeast(faster, c.faster)
	return rows
}

// cpuOfFrame is the processor time of a frame over all rounds.
func cpuOfFrame(samples []sample) time.Duration {
	var used, frames float64
	for _, s := range samples {
		used += float64(s.cpu) * s.calls
		frames += s.calls
	}
	return time.Duration(used / frames)
}

// viewAsked is the most that a view of a frame that is there may take, as a
// multiple of a GET of 1 KiB.
const viewAsked = 1.4

// measureViewsThere compares views of frames that are in shared memory with the
// smallest read from Redis.
func measureViewsThere(ctx context.Context, b *bench) error {
	small := dataCase{to: b.near(), size: 1 << 10, batch: 1}
	for _, size := range []frameSize{1 << 10, 300 << 10, 6 << 20} {
		name := fmt.Sprintf("view of a frame of %v that is there", size)
		if !strings.Contains(name, b.match) {
			continue
		}
		b.say("%s", name)
		rows, err := viewThere(ctx, b, name, size, small)
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
		b.rows.add(rows...)
	}
	return nil
}

func viewThere(ctx context.Context, b *bench, name string, size frameSize, small dataCase) ([]row, error) {
	key, value := fmt.Sprintf("%s?0?0__0__%dx3", benchSource, size), randomBytes(int(size))
	value[0], value[size-1] = frameEnds, frameEnds
	if err := errors.Join(b.near().redis.Set(ctx, key, value, 0).Err(), small.fill(ctx, small.keys(), randomBytes(1<<10))); err != nil {
		return nil, err
	}
	defer b.near().redis.Unlink(context.WithoutCancel(ctx), append(small.keys(), key)...)
	ours := small.contestant("FrameDB ViewFrames", func(ctx context.Context) error {
		view, err := b.at.db.ViewFrames(ctx, benchSource, []string{key}, client.ViewOptions{})
		if err != nil {
			return err
		}
		defer view.Release()
		return check(view.Frames[0].Data, int(size))
	})
	theirs := small.goRedis(small.keys(), nil)
	theirs.by += ", 1 KiB"
	for _, warm := range []contestant{ours, theirs} {
		if _, err := warm.slot(ctx, 4*b.slot); err != nil {
			return nil, err
		}
	}
	got, err := compare(ctx, b.rounds, b.slot, func(context.Context) error { return nil }, []contestant{ours, theirs})
	if err != nil {
		return nil, err
	}
	ratio := ratios(got[0], got[1])
	rows := make([]row, 2)
	for i, by := range []string{ours.by, theirs.by} {
		s := typical(got[i])
		rows[i] = row{Group: "views", Measured: name, By: by, Result: s.rate, Unit: "frames/s", P50: s.p50, CPU: s.cpu, Alloc: s.alloc}
	}
	rows[1].Ratio, rows[1].Asked = &ratio, atLeast(ratio, 1/viewAsked)
	return rows, nil
}
