package main

import (
	"errors"
	"fmt"
	"syscall"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

const (
	movedCameras = 4
	movedFPS     = 10
)

// cameraChain is the cameras of one node, with a plain group and a group behind two stages.
type cameraChain struct {
	sources                        []wire.SourceID
	plain, detector, tracker, last *arrivals
}

// startCameraChain starts cameras on a node, and their consumers on the first node. The prefix
// begins the names of the sources and groups.
func (f *fleet) startCameraChain(prefix string, n *fleetNode) *cameraChain {
	join := func(name, pattern string, forward bool) *arrivals {
		group := wire.CreateGroup{Name: wire.GroupName(prefix + name), Sources: []string{prefix + pattern}, KeepLast: 1000, Forward: forward}
		return f.join(f.nodes[0], f.createGroup(group))
	}
	c := &cameraChain{
		plain:    join("plain", "camera-*", false),
		detector: join("detector", "camera-*", true),
		tracker:  join("tracker", "detector.*", true),
		last:     join("last", "tracker.*", false),
	}

	url := videotest.NewCamera(f, videotest.Spec{Frames: 10 * movedFPS, FPS: movedFPS}, "").URL()
	for i := range movedCameras {
		source := wire.SourceID(fmt.Sprint(prefix, "camera-", i))
		f.framedb("source map %s --groups --cluster %s --placed", source, n.cluster)
		f.framedb("ingestion set %s --camera %s", source, url)
		c.sources = append(c.sources, source)
	}

	f.awaitFrames(c.last, c.sources, time.Now())
	return c
}

// awaitFrames waits until a consumer has two seconds of each camera from after a time. It returns
// how long after that time the slowest camera's first frame arrived.
func (f *fleet) awaitFrames(consumer *arrivals, sources []wire.SourceID, after time.Time) (slowest time.Duration) {
	check(f.until(fleetTimeout, func() error {
		for _, source := range sources {
			got := consumer.since(after, source)
			if len(got) < 2*movedFPS {
				return fmt.Errorf("only %d frames of %s have arrived in %v", len(got), source, fleetTimeout)
			}
			slowest = max(slowest, got[0].at.Sub(after))
		}
		return nil
	}))
	return slowest
}

// measureDrain drains a node with cameras.
func (f *fleet) measureDrain() {
	n := f.nodes[1]
	c := f.startCameraChain("drain-", n)

	start := time.Now()
	f.framedb("node drain %s", n.name)
	took := time.Since(start)
	f.awaitFrames(c.last, c.sources, time.Now())
	if len(f.decoders(n.Pid)) > 0 {
		check(errors.New("the drained node still decodes"))
	}

	pause, uncaptured := c.longestPause(c.last, start)
	plainPause, _ := c.longestPause(c.plain, start)
	f.report("drain: a camera's longest pause behind two stages", pause, "s", goal{upper: 3},
		fmt.Sprintf("%.1f s in a plain group, %.1f s between captures; the drain of %d cameras took %.1f s", plainPause, uncaptured, movedCameras, took.Seconds()))

	for _, source := range c.sources {
		must(f.agent.api.DeleteIngestion(f.ctx, source))
	}
	f.sleep(fleetWarmUp) // the last frames pass the stages
	stored := c.delivered(c.plain) + c.dropped(c.plain)
	delivered, counted := c.delivered(c.last), c.dropped(c.detector, c.tracker, c.last)
	f.report("drain: frames delivered or counted behind two stages", percent(delivered+counted, stored), "%", goal{lower: 100},
		fmt.Sprintf("of %d, %d delivered and %d counted as dropped", stored, delivered, counted))

	f.framedb("node drain %s --undo", n.name)
}

// longestPause returns the most seconds between two frames of a camera that a consumer has got
// from start on: between their arrivals, and between their captures.
func (c *cameraChain) longestPause(consumer *arrivals, start time.Time) (arrived, captured float64) {
	for _, source := range c.sources {
		got := consumer.since(time.Time{}, source)
		for i := 1; i < len(got); i++ {
			if got[i].at.After(start) {
				arrived = max(arrived, got[i].at.Sub(got[i-1].at).Seconds())
				captured = max(captured, got[i].captured.Sub(got[i-1].captured).Seconds())
			}
		}
	}
	return arrived, captured
}

// delivered counts the different frames that a consumer has got.
func (c *cameraChain) delivered(consumer *arrivals) int {
	ids := map[string]bool{}
	for _, source := range c.sources {
		for _, got := range consumer.since(time.Time{}, source) {
			ids[got.id] = true
		}
	}
	return len(ids)
}

// dropped sums the missed frames that were reported to the consumers.
func (c *cameraChain) dropped(consumers ...*arrivals) (n int) {
	for _, consumer := range consumers {
		for _, source := range c.sources {
			for _, got := range consumer.since(time.Time{}, source) {
				n += int(got.dropped)
			}
		}
	}
	return n
}

// measureDeath freezes a node with cameras. Like a server without power, and unlike a killed
// process, it closes no connection.
func (f *fleet) measureDeath() {
	n := f.nodes[len(f.nodes)-1]
	c := f.startCameraChain("death-", n)

	f.signal(n, syscall.SIGSTOP)
	f.Cleanup(func() { f.signal(n, syscall.SIGKILL) })
	died := time.Now()

	const name = "death: until all cameras of the server have frames"
	f.report(name, f.awaitFrames(c.plain, c.sources, died).Seconds(), "s", goal{upper: 25})
	f.report(name+", behind two stages", f.awaitFrames(c.last, c.sources, died).Seconds(), "s", goal{upper: 25})
}
