package agenttest

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/redis/go-redis/v9"
	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/client/wire"
)

// Lab is a private network of servers, which are numbered from 1. One namespace holds a bridge,
// and each server's namespace is connected to it by a veth pair.
type Lab struct {
	T    *testing.T
	Name string // of the bridge's namespace
	Size int

	dirs []string // the agents' data directories
}

// labs numbers the labs of this process, because tests run in parallel.
var labs atomic.Int64

// NewLab creates the network. It needs root, and otherwise skips the test with that reason.
func NewLab(t *testing.T, size int) *Lab {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("network namespaces need root")
	}
	if _, err := exec.LookPath("ip"); err != nil {
		t.Skip("network namespaces need ip, of iproute2")
	}

	l := &Lab{T: t, Name: fmt.Sprint("fdb", os.Getpid(), "x", labs.Add(1)), Size: size}
	t.Cleanup(l.remove)
	l.IP("netns add %s", l.Name)
	l.IP("-n %s link add bridge type bridge", l.Name)
	l.IP("-n %s link set bridge up", l.Name)

	for i := 1; i <= size; i++ {
		l.IP("netns add %s", l.Namespace(i))
		l.IP("-n %s link add eth0 type veth peer name port%d netns %s", l.Namespace(i), i, l.Name)
		l.IP("-n %s link set port%d master bridge up", l.Name, i)
		l.IP("-n %s link set lo up", l.Namespace(i))
		l.IP("-n %s addr add %s/24 dev eth0", l.Namespace(i), LabAddr(i))
		l.IP("-n %s link set eth0 up", l.Namespace(i))
	}
	return l
}

func (l *Lab) remove() {
	for i := l.Size; i >= 1; i-- {
		exec.Command("ip", "netns", "del", l.Namespace(i)).Run()
	}
	exec.Command("ip", "netns", "del", l.Name).Run()
}

// Deployment prepares an agent on each server, without starting them. That of server 1 has the
// name and the tag node-1, and so on. All join through the first two, and learn of the others by gossip.
func (l *Lab) Deployment(env ...string) *Deployment {
	l.T.Helper()
	join := fmt.Sprintf("FRAMEDB_JOIN=%s:5002,%s:5002", LabAddr(1), LabAddr(2))
	d := NewDeployment(l.T, l.Size, append([]string{join}, env...)...)
	for _, a := range d.Agents {
		l.dirs = append(l.dirs, a.Dir)
	}

	for i := 1; i <= l.Size; i++ {
		a := d.Agents[i-1]
		a.Name = wire.NodeName(fmt.Sprint("node-", i))
		a.Env = []string{"FRAMEDB_NODE_TAG=" + string(a.Name)}
		a.Host, a.Prefix, a.ViaSocket = LabAddr(i), l.On(i), true
	}
	return d
}

// Namespace returns the name of a server's network namespace.
func (l *Lab) Namespace(i int) string { return fmt.Sprintf("%s-%d", l.Name, i) }

// LabAddr returns the IP address of a server in any lab.
func LabAddr(i int) string { return fmt.Sprint("10.88.0.", i) }

// IP runs the command ip, which must succeed.
func (l *Lab) IP(format string, args ...any) {
	l.T.Helper()
	words := strings.Fields(fmt.Sprintf(format, args...))
	if out, err := exec.Command("ip", words...).CombinedOutput(); err != nil {
		l.T.Fatalf("ip %v: %v: %s", words, err, out)
	}
}

// Cut takes a server off the network, or puts it back.
func (l *Lab) Cut(i int, off bool) {
	to := "up"
	if off {
		to = "down"
	}
	l.IP("-n %s link set port%d %s", l.Name, i, to)
}

// BlockOutgoing blocks a server's outgoing traffic, or lets it pass again. The server can still receive.
func (l *Lab) BlockOutgoing(i int, off bool) {
	do := "del"
	if off {
		do = "add"
	}
	for j := 1; j <= l.Size; j++ {
		if j != i {
			l.IP("-n %s route %s blackhole %s/32", l.Namespace(i), do, LabAddr(j))
		}
	}
}

// On returns the prefix of a command that runs on server i. It hides the other servers'
// directories, because their unix sockets would bypass the network.
func (l *Lab) On(i int) []string {
	script := ""
	for j, dir := range l.dirs {
		if j+1 != i {
			script += fmt.Sprintf("mount -t tmpfs none '%s' && ", dir)
		}
	}
	return []string{"ip", "netns", "exec", l.Namespace(i), "sh", "-c", script + `exec "$@"`, "sh"}
}

// InNamespace calls f in a network namespace. The sockets that f opens stay there.
func InNamespace(name string, f func()) error {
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

// Redis returns a client that runs in the namespace of server i. Close it.
func (l *Lab) Redis(i int, addr, password string) *redis.Client {
	dial := func(ctx context.Context, network, addr string) (conn net.Conn, err error) {
		entered := InNamespace(l.Namespace(i), func() { conn, err = new(net.Dialer).DialContext(ctx, network, addr) })
		return conn, cmp.Or(entered, err)
	}
	return redis.NewClient(&redis.Options{Addr: addr, Password: password, Dialer: dial, Protocol: 2, MaxRetries: -1, DialerRetries: 1})
}
