package runs

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/runtest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestIngestTakesStoredVideos(t *testing.T) {
	t.Parallel()
	p, agent := startAgent(t)
	t.Run("Killed", func(t *testing.T) { resumeBehindStageAfterKill(p, agent.Fixture(t).Archive()) })
}

// resumeBehindStageAfterKill lets the last group hold the only frame that the stage forwards.
func resumeBehindStageAfterKill(p *agenttest.Pipeline, a runtest.Archive) {
	a.Put("a.mp4", a.Video(videotest.Spec{Frames: 30, FPS: 10}))
	a.Put("b.mp4", a.Video(videotest.Spec{Frames: 150, FPS: 10}))
	last, first := a.Stage("b", "a", false), a.Stage("a", "", true)
	args := fmt.Sprintf("--objects %s --wait-for %s --resume %s/progress.json", a.Prefix, a.Group("b"), a.T.TempDir())
	writer := exec.Command(os.Args[0], append([]string{"ingest", "--addr", a.Addr, "--source", string(a.Source)}, strings.Fields(args)...)...)
	a.Must(writer.Start())
	a.T.Cleanup(func() { writer.Process.Kill() })
	for n := range 30 + 10 + 100 {
		if f := a.TakeOne(first); n == 40 {
			a.Must(f.Forward(a.T.Context(), nil))
		} else {
			a.Must(f.Ack(a.T.Context()))
		}
	}
	if held := a.Place(a.TakeOne(last)); held != "b.mp4#10" {
		a.T.Fatalf("the last group holds %s", held)
	}
	a.Must(writer.Process.Kill())
	writer.Wait()
	a.Leave(last)
	a.AwaitWaiting("a", 0) // the next run would discard what the writer has sent beyond its limit

	var resumed errgroup.Group
	resumed.Go(func() error {
		return p.TryFramedb(a.T.Context(), "ingest --source "+string(a.Source)+" "+args, 0, "1 of 2 files finished, and 10 frames of")
	})
	more, err := a.Places(first)
	if a.ExpectError(err, client.ErrRunFailed); len(more) > 0 {
		a.T.Errorf("the writer has gone further than 100 frames: %v", more)
	}
	last = a.Stage("b", "a", false)
	if got, err := a.Places(a.Stage("a", "", true)); err != nil || !slices.Equal(got, runtest.PlacesOf("b.mp4", 10, 150)) {
		a.T.Errorf("the second call gives %v: %v", got, err)
	}
	if got, err := a.Places(last); err != nil || len(got) > 0 {
		a.T.Errorf("got %v and %v in the last group, want no frame of the first call and no error", got, err)
	}
	a.Must(resumed.Wait())
}
