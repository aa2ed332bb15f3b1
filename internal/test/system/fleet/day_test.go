package fleet

import (
	"fmt"
	"os"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
)

func TestFleetKeepsItsBooksForADay(t *testing.T) {
	f := startFleet(t)

	for _, step := range []struct {
		name string
		run  func()
	}{
		{"start", f.awaitEvenAndLocal},
		{"drain and return", f.drainAndReturn},
		{"balance", f.balance},
		{"move without a picture", f.moveIntoTheDark},
		{"hung Redis", f.hangRedis},
		{"death", f.loseServer},
		{"loss of the voters", f.loseVoters},
	} {
		t.Logf("%s %s", time.Now().Format(time.TimeOnly), step.name)
		step.run()
		f.awaitFrames(f.cameras, 2)
		f.until("the groups agree after the "+step.name, f.books.agreement())
	}

	for _, camera := range f.cameras {
		f.framedb("ingestion delete %s", camera)
	}
	f.until("the groups have finished all frames", f.checkFinished)
	f.until("the groups agree at the end", f.books.agreement())
}

// drainAndReturn switches a server off as soon as it is drained, so a frame that the drain has
// left there is missing from the books.
func (f *fleet) drainAndReturn() {
	n := f.nodes[1]
	f.framedb("node drain %s", n.Name)
	if left := f.camerasOn(n); len(left) > 0 {
		f.t.Fatalf("got the cameras %v on the drained node, want none", left)
	}

	n.stopPrograms()
	f.must(n.Stop())
	n.PowerOff()
	f.awaitFrames(f.cameras, 2)

	f.start(n)
	f.framedb("node drain %s --undo", n.Name)
	f.awaitClusters()
	if back := f.camerasOn(n); len(back) > 0 {
		f.t.Fatalf("got the cameras %v on the returned node, want none before a balance", back)
	}
}

func (f *fleet) balance() {
	f.framedb("source balance --node-tag %s", tag)
	f.awaitEvenAndLocal()
}

// moveIntoTheDark moves a camera to a server that cannot start ffmpeg. The camera must leave it
// again, while that server's own camera goes on.
func (f *fleet) moveIntoTheDark() {
	n := f.nodes[3]
	own, moved := f.camerasOn(n), f.camerasOn(f.nodes[4])
	f.must(os.Rename(n.ffmpeg, n.ffmpeg+".gone"))

	f.books.excuse(moved, time.Now()) // it may return to the same agent
	f.framedb("source reassign %s cameras-%s", moved[0], n.Name)
	f.until("the camera leaves again", func() error {
		if got := f.camerasOn(n); !slices.Equal(got, own) {
			return fmt.Errorf("got the cameras %v on %s, want %v", got, n.Name, own)
		}
		return nil
	})

	f.nodes[0].AwaitOutput("status --all", 0, fmt.Sprintf("source %s left node %s", moved[0], n.Name), "ffmpeg is not installed on "+string(n.Name))
	f.must(os.Rename(n.ffmpeg+".gone", n.ffmpeg))
}

// hangRedis stops a server's Redis while its agent answers, and resumes it when its camera runs elsewhere.
func (f *fleet) hangRedis() {
	n := f.nodes[3]
	displaced := f.camerasOn(n)
	signal := func(sig syscall.Signal) {
		for _, pid := range n.RedisPIDs() {
			f.must(syscall.Kill(pid, sig))
		}
	}

	signal(syscall.SIGSTOP)
	hung := time.Now()
	f.books.excuseHang(displaced, hung)
	f.awaitFrames(f.cameras, 2)
	if left := f.camerasOn(n); len(left) > 0 {
		f.t.Fatalf("got the cameras %v on the node whose Redis hangs, want none", left)
	}
	f.until("the groups learn of the gap", func() error { return f.books.checkGapReported(displaced, hung) })
	f.nodes[0].AwaitOutput("status --all", 0, fmt.Sprintf("source %s left node %s", displaced[0], n.Name), "because its Redis did not answer")

	signal(syscall.SIGCONT)
	f.awaitClusters()
}

// loseServer cuts a server's power, and starts it again when its camera runs elsewhere.
func (f *fleet) loseServer() {
	n := f.nodes[2]
	displaced := f.camerasOn(n)
	n.PowerOff()
	died := time.Now()
	f.books.excuse(displaced, died)
	n.stopPrograms()

	f.awaitFrames(f.cameras, 2)
	f.must(f.books.checkRestarted(displaced, died))
	if left := f.camerasOn(n); len(left) > 0 {
		f.t.Fatalf("got the cameras %v on the dead node, want none", left)
	}

	f.start(n)
	f.awaitClusters()
}

// loseVoters kills the agents of two of the three voters. The other nodes are the majority, so
// their cameras must go on.
func (f *fleet) loseVoters() {
	lost := f.awaitVoters()[:2]
	var healthy []wire.SourceID
	for _, n := range f.nodes {
		if !slices.Contains(lost, n) {
			healthy = append(healthy, f.camerasOn(n)...)
		}
	}

	for _, n := range lost {
		n.Kill()
		n.stopPrograms()
	}

	// A camera that depended on the leader would stop within 15 s.
	f.awaitFrames(healthy, 17*fps)
	f.start(lost...)
}

// awaitEvenAndLocal waits until each node has one camera, which all groups read there.
func (f *fleet) awaitEvenAndLocal() {
	for _, n := range f.nodes {
		cameras := f.camerasOn(n)
		if len(cameras) != 1 {
			f.t.Fatalf("got the cameras %v on %s, want one", cameras, n.Name)
		}
		f.until("a camera is read on its node", func() error { return f.books.checkReadOn(n.Name, cameras[0]) })
	}
}

// awaitFrames waits until each group has n frames of each camera that are captured from now on.
func (f *fleet) awaitFrames(cameras []wire.SourceID, n int) {
	f.t.Helper()
	now := time.Now()
	f.until("new frames arrive", func() error { return f.books.checkArrived(cameras, now, n) })
}

// checkFinished checks FrameDB's own books: nothing waits, and nothing was missed.
func (f *fleet) checkFinished() error {
	list, err := f.api().Groups(f.t.Context(), "")
	if err != nil {
		return err
	}
	if len(list.Groups) == 0 || len(list.Unreachable) > 0 {
		return fmt.Errorf("got %d groups and the unreachable clusters %v", len(list.Groups), list.Unreachable)
	}

	for _, g := range list.Groups {
		for _, s := range g.Sources {
			if s.Waiting+s.Pending+s.Dropped+s.Failed+s.Lost > 0 {
				return fmt.Errorf("%s on %s: got %+v, want only acknowledged frames", g.Name, g.Cluster, s)
			}
		}
	}
	return nil
}
