package fleet

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/clocktest"
)

// The database is in the agent, and so has its clock and dies with it.
func TestWatchMissesNothingInKillsAndAClockThatIsSetBack(t *testing.T) {
	t.Parallel()
	clock := clocktest.New(t)
	a := agenttest.Start(t, append(clock.Env, agenttest.WithoutMariaDB)...)
	a.Framedb("bucket create inbox", 0)

	w := &watchedInbox{t: t, agent: a, seen: map[objects.Key]bool{}}
	stop := w.write(8)
	defer stop()

	restart := func() {
		a.Kill()
		a.StartReady()
	}
	for _, fault := range []func(){func() {}, func() { clock.Set(-twoDays) }, restart, func() { clock.Set(-2 * twoDays) }, restart} {
		w.watch(func() []objects.Key {
			fault()
			return w.awaitPuts()
		})
		w.awaitPuts() // nobody watches these
	}

	w.watch(func() []objects.Key {
		stop()
		return w.acknowledged()
	})
}

// watchedInbox has the puts that a bucket has acknowledged, and what its watchers have handled.
type watchedInbox struct {
	t     *testing.T
	agent *agenttest.Agent

	seen   map[objects.Key]bool
	cursor string

	mu   sync.Mutex
	puts []objects.Key // guarded by mu
}

func (w *watchedInbox) write(writers int) (stop func()) {
	store, err := w.agent.Client().Objects(w.t.Context(), "inbox")
	agenttest.Must(w.t, err)
	ctx, cancel := context.WithCancel(w.t.Context())

	var all sync.WaitGroup
	for writer := range writers {
		all.Go(func() {
			pace := time.Tick(20 * time.Millisecond)
			for n := 0; ctx.Err() == nil; n++ {
				key := objects.Key(fmt.Sprintf("in/%d-%d", writer, n))
				if _, err := store.Put(ctx, key, strings.NewReader("x"), objects.PutOptions{}); err == nil {
					w.mu.Lock()
					w.puts = append(w.puts, key)
					w.mu.Unlock()
				}
				<-pace
			}
		})
	}

	return func() {
		cancel()
		all.Wait()
	}
}

func (w *watchedInbox) acknowledged() []objects.Key {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.puts
}

// awaitPuts returns all acknowledged puts, once there are some more.
func (w *watchedInbox) awaitPuts() []objects.Key {
	want := len(w.acknowledged()) + 24
	testkit.Eventually(w.t, testkit.Holds(func() bool { return len(w.acknowledged()) >= want }))
	return w.acknowledged()
}

// watch starts the command from the last cursor, and calls meanwhile. It kills the command when that has printed the
// keys from meanwhile, and drops what else it has printed.
func (w *watchedInbox) watch(meanwhile func() []objects.Key) {
	ctx, kill := context.WithTimeout(w.t.Context(), testkit.PollTimeout)
	cmd := w.agent.Command(ctx, agenttest.Binary(), "object", "watch", "inbox/in/", "--existing", "--after", w.cursor, "-o", "json")
	out, err := cmd.StdoutPipe()
	agenttest.Must(w.t, err)
	agenttest.Must(w.t, cmd.Start())
	defer cmd.Wait()
	defer kill()

	lines := json.NewDecoder(out)
	handleNext := func(wanted any) {
		var entry objects.WatchEntry
		if err := lines.Decode(&entry); err != nil || entry.Restarted {
			w.t.Fatalf("got %+v and %v, want %s without a restart", entry, err, wanted)
		}
		w.seen[entry.Key], w.cursor = true, entry.Cursor
	}

	handleNext("a first object")
	for _, key := range meanwhile() {
		for !w.seen[key] {
			handleNext(key)
		}
	}
}
