package agent

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// lab is a private network. One namespace holds a bridge, and each agent's namespace is
// connected to it by a veth pair.
type lab struct {
	t    *testing.T
	name string
	size int
	dirs []string // the agents' data directories
	// env, if set, returns further settings for each start of an agent.
	env func(*proc) []string
}

const labPassword = "the-password-of-the-lab"

// labs numbers the labs of this process, because tests run in parallel.
var labs atomic.Int64

// newLab creates the network. It requires root, and otherwise ends the test with a
// message.
func newLab(t *testing.T, size int) *lab {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("network namespaces need ip, of iproute2")
	}
	l := &lab{t: t, name: fmt.Sprint("fdb", os.Getpid(), "x", labs.Add(1)), size: size}
	t.Cleanup(l.remove)
	l.ip("netns add %s", l.name)
	l.ip("-n %s link add bridge type bridge", l.name)
	l.ip("-n %s link set bridge up", l.name)
	for i := 1; i <= size; i++ {
		l.ip("netns add %s", l.netns(i))
		l.ip("-n %s link add eth0 type veth peer name port%d netns %s", l.netns(i), i, l.name)
		l.ip("-n %s link set port%d master bridge up", l.name, i)
		l.ip("-n %s link set lo up", l.netns(i))
		l.ip("-n %s addr add %s/24 dev eth0", l.netns(i), addrOf(i))
		l.ip("-n %s link set eth0 up", l.netns(i))
	}
	return l
}

func (l *lab) remove() {
	for i := l.size; i >= 1; i-- {
		exec.Command("ip", "netns", "del", l.netns(i)).Run()
	}
	exec.Command("ip", "netns", "del", l.name).Run()
}

func (l *lab) netns(i int) string { return fmt.Sprintf("%s-%d", l.name, i) }

func addrOf(i int) string { return fmt.Sprint("10.88.0.", i) }

func (l *lab) ip(format string, args ...any) {
	l.t.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	if out, err := exec.Command("ip", words...).CombinedOutput(); err != nil {
		l.t.Fatalf("ip %v: %v: %s", words, err, out)
	}
}

// cut takes an agent off the network, or puts it back.
func (l *lab) cut(i int, off bool) {
	to := "up"
	if off {
		to = "down"
	}
	l.ip("-n %s link set port%d %s", l.name, i, to)
}

// blockOutgoing blocks an agent's outgoing traffic. The agent can still receive.
func (l *lab) blockOutgoing(i int, off bool) {
	do := "del"
	if off {
		do = "add"
	}
	for j := 1; j <= l.size; j++ {
		if j != i {
			l.ip("-n %s route %s blackhole %s/32", l.netns(i), do, addrOf(j))
		}
	}
}

// on returns the prefix of a command that runs on server i. It hides the other servers'
// directories, because their unix sockets would bypass the network.
func (l *lab) on(i int) []string {
	script := ""
	for j, dir := range l.dirs {
		if j+1 != i {
			script += fmt.Sprintf("mount -t tmpfs none '%s' && ", dir)
		}
	}
	return []string{"ip", "netns", "exec", l.netns(i), "sh", "-c", script + `exec "$@"`, "sh"}
}

// inNamespace calls f in a network namespace. The sockets that f opens stay there.
func inNamespace(name string, f func()) error {
	runtime.LockOSThread()
	home, errHome := os.Open("/proc/thread-self/ns/net")
	target, errTarget := os.Open("/run/netns/" + name)
	defer home.Close()
	defer target.Close()
	defer func() {
		if unix.Setns(int(home.Fd()), unix.CLONE_NEWNET) == nil { // otherwise the thread must not be reused
			runtime.UnlockOSThread()
		}
	}()
	if err := cmp.Or(errHome, errTarget); err != nil {
		return err
	}
	if err := unix.Setns(int(target.Fd()), unix.CLONE_NEWNET); err != nil {
		return err
	}
	f()
	return nil
}

// redis returns a client that runs in the namespace of server i. Close it.
func (l *lab) redis(i int, addr, password string) *redis.Client {
	dial := func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		entered := inNamespace(l.netns(i), func() { conn, err = new(net.Dialer).DialContext(ctx, network, addr) })
		return conn, cmp.Or(entered, err)
	}
	return redis.NewClient(&redis.Options{Addr: addr, Password: password, Dialer: dial, Protocol: 2, MaxRetries: -1, DialerRetries: 1})
}

// agents starts one agent in each namespace and waits until all are ready.
func (l *lab) agents() []*proc {
	l.t.Helper()
	all := make([]*proc, l.size+1) // from 1
	for i := 1; i <= l.size; i++ {
		all[i] = newProc(l.t)
		l.dirs = append(l.dirs, all[i].dir)
	}
	for i := 1; i <= l.size; i++ {
		all[i].process.Prefix, all[i].host = l.on(i), addrOf(i)
		if err := os.WriteFile(all[i].dir+"/"+datadir.PasswordFile, []byte(labPassword), 0o600); err != nil {
			l.t.Fatal(err)
		}
		l.start(all[i], i)
	}
	for i := 1; i <= l.size; i++ {
		all[i].awaitReady()
	}
	return all
}

func (l *lab) start(p *proc, i int) {
	l.t.Helper()
	p.env = []string{"FRAMEDB_RAFT_BIND=" + p.host + ":5001", "FRAMEDB_GOSSIP_BIND=" + p.host + ":5002"}
	if l.env != nil {
		p.env = append(p.env, l.env(p)...)
	}
	p.start("--listen", p.host+":5000", "--join", addrOf(1)+":5002", "--join", addrOf(2)+":5002",
		"--expect", fmt.Sprint(l.size), "--node-name", fmt.Sprint("node-", i), "--node-tag", fmt.Sprint("node-", i))
}

// socket returns the agent's unix address, which network faults do not affect.
func (p *proc) socket() string { return "unix://" + p.dir + "/agent.sock" }

// TestFiveAgentsSurviveNetworkFaults runs real agents on a real network and injects three faults
// into each while it is the leader. Acknowledged changes are applied exactly once, reads
// are linearizable, and watches miss nothing.
func TestFiveAgentsSurviveNetworkFaults(t *testing.T) {
	t.Parallel()
	l := newLab(t, 5)
	agents := l.agents()
	w := newWriters(t, agents[1:])
	defer w.stop()
	watches := []*follower{follow(t, agents[2:4]), follow(t, agents[3:5])} // each of their agents gets killed

	faults := []struct {
		name       string
		begin, end func(i int)
	}{
		{"kill -9", func(i int) { agents[i].kill() }, func(i int) { l.start(agents[i], i); agents[i].awaitReady() }},
		{"SIGSTOP", func(i int) { agents[i].process.Signal(syscall.SIGSTOP) }, func(i int) { agents[i].process.Signal(syscall.SIGCONT) }},
		{"a cut cable", func(i int) { l.cut(i, true) }, func(i int) { l.cut(i, false) }},
		{"one way only", func(i int) { l.blockOutgoing(i, true) }, func(i int) { l.blockOutgoing(i, false) }},
	}
	for i := 1; i <= l.size; i++ {
		for k := range 3 {
			f := faults[(i+k)%len(faults)]
			phase := fmt.Sprintf("while node-%d, which leads, has %s", i, f.name)
			w.makeLeader(agents[i], i)
			h := record(t, w, agents[1:], fmt.Sprintf("h%d-%d", i, k))
			h.loaded()
			f.begin(i)
			w.awaitProgress(200, phase)
			f.end(i)
			w.awaitProgress(50, "after "+f.name)
			h.finish(phase)
		}
	}
	w.stop()
	if _, err := w.client.CreateMapping(t.Context(), lastSource, wire.CreateMapping{NodeTag: "node-1"}); err != nil {
		t.Fatal(err)
	}
	for _, a := range agents[1:] {
		all := w.check(a)
		for _, f := range watches {
			f.check(t, all)
		}
	}
}

// writers map sources through all agents until they are stopped.
type writers struct {
	t      *testing.T
	client *client.Client
	cancel context.CancelFunc
	done   sync.WaitGroup

	mu         sync.Mutex
	acked      []wire.SourceID
	violations []error
}

func newWriters(t *testing.T, agents []*proc) *writers {
	t.Helper()
	var addrs []string
	for _, a := range agents {
		addrs = append(addrs, a.socket())
	}
	c, err := client.New(client.Config{Addrs: addrs, AddrsOnly: true, Timeout: 5 * time.Second, RetryFor: time.Minute})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	ctx, cancel := context.WithCancel(context.Background())
	w := &writers{t: t, client: c, cancel: cancel}
	if _, err := c.CreateCluster(ctx, wire.CreateCluster{Name: "alpha", ClusterSpec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}}, time.Minute); err != nil {
		t.Fatal(err)
	}
	for n := range 8 {
		w.done.Go(func() { w.write(ctx, n) })
	}
	return w
}

func (w *writers) write(ctx context.Context, n int) {
	for i := 0; ctx.Err() == nil; i++ {
		source := wire.SourceID(fmt.Sprintf("w%d-%d", n, i))
		// stop lets the call finish: a cancelled one could be applied after lastSource.
		_, err := w.client.CreateMapping(context.WithoutCancel(ctx), source, wire.CreateMapping{NodeTag: "node-1"})
		w.mu.Lock()
		switch {
		case err == nil:
			w.acked = append(w.acked, source)
		case !errors.Is(err, wire.ErrOutcomeUnknown):
			w.violations = append(w.violations, fmt.Errorf("%s: %w", source, err))
		}
		w.mu.Unlock()
	}
}

// awaitProgress waits for further acknowledged changes.
func (w *writers) awaitProgress(more int, when string) {
	w.t.Helper()
	w.mu.Lock()
	from := len(w.acked)
	w.mu.Unlock()
	eventually(w.t, func() error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if n := len(w.acked) - from; n < more {
			return fmt.Errorf("%s: %d changes, want %d; failures: %v", when, n, more, errors.Join(w.violations...))
		}
		return nil
	})
}

// makeLeader makes an agent the leader.
func (w *writers) makeLeader(a *proc, i int) {
	w.t.Helper()
	name := wire.NodeName(fmt.Sprint("node-", i))
	eventually(w.t, func() error {
		if status, answer := a.call(http.MethodGet, "/v1/raft", ""); status == 200 && answer["leader"] == string(name) {
			return nil
		}
		_, err := w.client.TransferLeadership(w.t.Context(), name)
		return fmt.Errorf("%s does not lead: %v", name, err)
	})
}

func (w *writers) stop() {
	w.cancel()
	w.done.Wait()
}

// check verifies that an agent has all acknowledged changes, and returns the keys of all
// mappings.
func (w *writers) check(a *proc) (all map[string]bool) {
	w.t.Helper()
	for _, err := range w.violations {
		w.t.Errorf("a change failed, or was made twice: %v", err)
	}
	c, err := client.New(client.Config{Addrs: []string{a.socket()}, AddrsOnly: true})
	if err != nil {
		w.t.Fatal(err)
	}
	defer c.Close()
	eventually(w.t, func() error {
		all = map[string]bool{}
		for s, err := range c.Sources(w.t.Context(), "") {
			if err != nil {
				return err
			}
			all[string(s.Source)+"/node-1"] = true
		}
		for _, s := range append(w.acked, lastSource) {
			if !all[string(s)+"/node-1"] {
				return fmt.Errorf("%s lacks %s, one of %d that were acknowledged", a.dir, s, len(w.acked))
			}
		}
		return nil
	})
	return all
}
