package ingest

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// childEnv tells a process of this test to take frames in until it is killed.
const childEnv = "FRAMEDB_INGEST_CHILD"

// childSpec configures the child process.
type childSpec struct {
	Dir     string
	Members []wire.Instance
	Next    map[wire.SourceID]int // the first frame that was not acknowledged
}

// killFrame is frame n of a source, with bytes that are its own.
func killFrame(s wire.SourceID, n int) ingest.Frame {
	data := []byte(strings.Repeat(fmt.Sprintf("%s %d ", s, n), 200+n%7*100))
	return ingest.Frame{Key: wire.NewFrameKey(s, 1, 1, uint64(n)), Sizes: []ingest.Size{{Name: "1x1", Data: data[:50]}, {Name: "2x2", Data: data}}}
}

// child ingests frames and prints those that were acknowledged. Like a producer, it
// resends the frames that its previous run left unacknowledged.
func child(text string) {
	var spec childSpec
	if err := json.Unmarshal([]byte(text), &spec); err != nil {
		panic(err)
	}
	cluster := frames.New(frames.Config{Password: redistest.Password, RetryFor: 100 * time.Millisecond}, "c1", spec.Members)
	target := Target{Name: OfTag("rack-1"), NodeTag: "rack-1", Destination: NewMemory(cluster)}
	var router routes
	for s := range spec.Next {
		router.set(s, Settings{BatchFrames: 5}, target)
	}
	service, err := New(Config{Router: &router, SpoolDir: filepath.Join(spec.Dir, "spool"), SpillAfter: 20 * time.Millisecond, SpoolMinFree: -1})
	if err != nil {
		panic(err)
	}
	go func() { panic(service.Run(context.Background())) }()
	for service.checkRunning() != nil {
		time.Sleep(time.Millisecond)
	}
	fmt.Println("runs")
	for s, next := range spec.Next {
		go produce(service, s, next)
	}
	select {}
}

func produce(service *Service, s wire.SourceID, next int) {
	for n := next; ; {
		var fs []ingest.Frame
		for range 1 + rand.IntN(5) {
			fs = append(fs, killFrame(s, n))
			n++
		}
		level := ingest.Level{Promise: []ingest.Promise{ingest.Durable, ingest.Master}[rand.IntN(2)]}
		results, err := service.Ingest(context.Background(), s, fs, Options{Level: level})
		if err != nil {
			panic(err)
		}
		for i, r := range results {
			if r.Error != nil {
				panic(r.Error)
			}
			os.Stdout.WriteString(fmt.Sprintf("%s %d\n", s, int(fs[i].Key.Number)))
		}
	}
}

// reader counts frames down as they come, and remembers them.
type reader struct {
	*fixture
	seen map[string]int
}

func (r *reader) readAll() {
	r.t.Helper()
	ctx := r.t.Context()
	rdb := r.rdb()
	counts, err := rdb.Keys(ctx, "ref__*").Result()
	if err != nil {
		r.t.Fatal(err)
	}
	for _, c := range counts {
		k, _ := wire.ParseCountKey(c)
		if err := r.checkStored(killFrame(k.Source(), int(k.Number)), "1"); err != nil {
			r.t.Errorf("not whole: %v", err)
		}
		if r.seen[k.String()]++; r.seen[k.String()] > 1 {
			r.t.Errorf("%s came %d times", k, r.seen[k.String()])
		}
		if _, err := r.cluster.Decrement(ctx, "", []wire.Decrement{{Key: c, By: 1, Sizes: []string{"1x1", "2x2"}}}); err != nil {
			r.t.Fatal(err)
		}
	}
}

// TestIngestSurvivesKillAtAnyPoint kills the process in the middle of spool writes, drains
// and batches: what was acknowledged as durable or master is read once.
func TestIngestSurvivesKillAtAnyPoint(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	const restarts = 100
	dir := t.TempDir()
	fx := newFixture(t, func(c *Config) { c.SpoolDir = filepath.Join(dir, "spool") })
	fx.stop()
	r := &reader{fx, map[string]int{}}
	next := map[wire.SourceID]int{"cam-1": 0, "cam-2": 0, "cam-3": 0}
	for life := 0; life < restarts || life < 20*restarts && next["cam-1"]+next["cam-2"]+next["cam-3"] < 3*restarts; life++ {
		output := runChild(t, childSpec{dir, fx.redis.Members("c1"), next}, fx.redis.Servers[0])
		for line := range strings.Lines(output) {
			var s string
			var n int
			if _, err := fmt.Sscanf(line, "%s %d\n", &s, &n); err != nil {
				if strings.HasSuffix(line, "\n") {
					t.Fatalf("the process says %q", line)
				}
				continue // cut when it died
			}
			next[wire.SourceID(s)] = n + 1
		}
		r.readAll()
	}
	for s := range next {
		fx.routes.set(s, Settings{}, fx.target("rack-1"))
	}
	fx.start()
	total := 0
	for s, n := range next {
		fx.eventually("the spool is drained", func() error {
			if bl := fx.service.Backlog(s); bl.SpoolFrames > 0 || bl.MemoryFrames > 0 {
				return fmt.Errorf("%+v", bl)
			}
			return nil
		})
		r.readAll()
		for i := range n {
			if k := killFrame(s, i).Key.String(); r.seen[k] != 1 {
				t.Errorf("%s was acknowledged and came %d times", k, r.seen[k])
			}
		}
		total += n
	}
	fx.nothingDropped()
	if total < 3*restarts {
		t.Errorf("only %d frames were acknowledged in %d lives", total, restarts)
	}
	t.Logf("%d frames in %d lives", total, restarts)
}

// runChild lets a child live for some milliseconds, some of which Redis hangs.
func runChild(t *testing.T, spec childSpec, server *redistest.Server) string {
	t.Helper()
	text, err := json.Marshal(spec)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), childEnv+"="+string(text))
	cmd.Stderr = os.Stderr
	out, err := cmd.StdoutPipe()
	if err != nil {
		t.Fatal(err)
	}
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	lines := bufio.NewReader(out)
	if line, err := lines.ReadString('\n'); err != nil || line != "runs\n" {
		t.Fatalf("the process says %q, %v", line, err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		wait := func(maxMicros int) { <-time.After(time.Duration(rand.IntN(maxMicros)) * time.Microsecond) }
		wait(100_000)
		if rand.IntN(2) == 0 {
			server.Pause()
			wait(60_000)
			server.Resume()
			wait(30_000)
		}
		cmd.Process.Kill()
	}()
	output, err := io.ReadAll(lines)
	if err != nil {
		t.Error(err)
	}
	<-done
	cmd.Wait()
	return string(output)
}
