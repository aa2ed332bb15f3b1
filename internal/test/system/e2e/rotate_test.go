//go:build e2e

package e2e

import (
	"bufio"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"
)

const nextPassword = "e2e-next-password"

// TestPasswordIsRotated follows docs/kubernetes.md while applications write. No write may
// fail.
func TestPasswordIsRotated(t *testing.T) {
	const name = "cluster-rotate"
	newCluster(t, name, 3)
	m := master(t, name)
	reconnecting, connected := &writer{host: memberHost(name, m), reset: true}, &writer{host: memberHost(name, m)}
	for _, w := range []*writer{reconnecting, connected} {
		w.begin(t, password)
	}
	t.Cleanup(func() { // the other tests have the one of before
		setPasswords(t, password, nextPassword)
		must(t, "-n", namespace, "delete", "pods", "-l", "app=framedb-agent", "--timeout=60s")
		must(t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=120s")
		setPasswords(t, password, "")
		eventually(t, time.Minute, "all is as before", func() error {
			return errors.Join(expectAccepts(name, password), ready(name, 3)())
		})
	})

	start := time.Now()
	setPasswords(t, nextPassword, password)
	eventually(t, time.Minute, "every server takes both", func() error {
		return errors.Join(expectAccepts(name, nextPassword), expectAccepts(name, password))
	})
	t.Logf("the Secret changed → every server takes both: %v", time.Since(start).Round(100*time.Millisecond))
	must(t, "-n", namespace, "rollout", "restart", "daemonset/framedb-agent")
	must(t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=180s")
	for _, w := range []*writer{reconnecting, connected} {
		w.restart(nextPassword)
	}
	start = time.Now()
	setPasswords(t, nextPassword, "")
	eventually(t, time.Minute, "no server takes the former one", func() error { return expectRefuses(name, password) })
	t.Logf("the former one went → every server refuses it: %v", time.Since(start).Round(100*time.Millisecond))
	eventually(t, time.Minute, "the cluster is ready", ready(name, 3))
	for _, w := range []*writer{reconnecting, connected} {
		written, failed := w.end()
		t.Logf("connecting anew each time %v: %d written, %d failed: %v", w.reset, written, len(failed), failed)
		if len(failed) > 0 || written < 100 {
			t.Errorf("writes failed, or there were none")
		}
	}
	if now := master(t, name); now != m {
		t.Errorf("the master was %s and is %s, which nothing asked for", m, now)
	}

	// A pod that is made anew has it from its files.
	must(t, "-n", namespace, "delete", "pod", m, "--wait=false")
	eventually(t, time.Minute, "another master takes writes by the new one", func() error {
		now := master(t, name)
		if now == m {
			return errors.New("still " + now)
		}
		return set(memberHost(name, now), nextPassword)
	})
	eventually(t, 90*time.Second, "all are well again", ready(name, 3))
	eventually(t, time.Minute, "all have the new one alone", func() error {
		return errors.Join(expectAccepts(name, nextPassword), expectRefuses(name, password))
	})
}

// setPasswords writes the Secret. An empty former password is omitted.
func setPasswords(t *testing.T, now, former string) {
	t.Helper()
	value := "null"
	if former != "" {
		value = `"` + base64.StdEncoding.EncodeToString([]byte(former)) + `"`
	}
	must(t, "-n", namespace, "patch", "secret", "framedb-password", "--type=merge", "-p",
		fmt.Sprintf(`{"data": {"password": %q, "former-password": %s}}`, base64.StdEncoding.EncodeToString([]byte(now)), value))
}

func memberHost(cluster, pod string) string {
	return pod + "." + cluster + "-redis-headless." + namespace + ".svc.cluster.local"
}

// expectAccepts checks that every Redis and Sentinel accepts the password.
func expectAccepts(cluster, password string) error {
	return eachServer(cluster, func(address string) error { return login(address, password) })
}

// expectRefuses checks that none accepts it.
func expectRefuses(cluster, password string) error {
	return eachServer(cluster, func(address string) error {
		switch err := login(address, password); {
		case err == nil:
			return fmt.Errorf("%s takes it", address)
		case strings.Contains(err.Error(), "WRONGPASS"):
			return nil
		default:
			return err
		}
	})
}

func eachServer(cluster string, ask func(address string) error) error {
	var problems []error
	for i := range 3 {
		for _, port := range []string{"6379", "26379"} {
			problems = append(problems, ask(net.JoinHostPort(memberHost(cluster, fmt.Sprintf("%s-redis-node-%d", cluster, i)), port)))
		}
	}
	return errors.Join(problems...)
}

func login(address, password string) error {
	c, err := connect(address, password)
	if err == nil {
		c.Close()
	}
	return err
}

func set(host, password string) error {
	c, err := connect(host+":6379", password)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.do("SET k v")
}

// connection is one to a Redis or a Sentinel.
type connection struct {
	net.Conn
	answers *bufio.Reader
}

func connect(address, password string) (*connection, error) {
	conn, err := net.DialTimeout("tcp", address, 2*time.Second)
	if err != nil {
		return nil, err
	}
	c := &connection{conn, bufio.NewReader(conn)}
	if err := c.do("AUTH " + password); err != nil {
		conn.Close()
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	return c, nil
}

// do sends a command that is answered in one line.
func (c *connection) do(command string) error {
	if err := c.SetDeadline(time.Now().Add(5 * time.Second)); err != nil {
		return err
	}
	if _, err := fmt.Fprintf(c, "%s\r\n", command); err != nil {
		return err
	}
	line, err := c.answers.ReadString('\n')
	if err == nil && strings.HasPrefix(line, "-") {
		err = errors.New(strings.TrimSpace(line))
	}
	return err
}

// writer is an application that writes all the time, and says what failed.
type writer struct {
	host  string
	reset bool // connects for each write

	stop chan struct{}
	done sync.WaitGroup

	mu       sync.Mutex
	password string  // guarded by mu
	starts   bool    // guarded by mu; it is to connect anew
	written  int     // guarded by mu
	failed   []error // guarded by mu
}

func (w *writer) begin(t *testing.T, password string) {
	w.stop, w.password = make(chan struct{}), password
	w.done.Go(w.work)
	t.Cleanup(func() { w.end() })
}

// restart simulates a restart of the application's pod.
func (w *writer) restart(password string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.password, w.starts = password, true
}

func (w *writer) work() {
	var c *connection
	for {
		var err error
		c, err = w.write(c)
		w.mu.Lock()
		if err == nil {
			w.written++
		} else {
			w.failed = append(w.failed, err)
		}
		w.mu.Unlock()
		select {
		case <-w.stop:
			if c != nil {
				c.Close()
			}
			return
		case <-time.After(20 * time.Millisecond):
		}
	}
}

// write writes once, reconnecting if needed, and returns the connection if it is still
// usable.
func (w *writer) write(c *connection) (*connection, error) {
	w.mu.Lock()
	password, starts := w.password, w.starts
	w.starts = false
	w.mu.Unlock()
	if c != nil && (w.reset || starts) {
		c.Close()
		c = nil
	}
	if c == nil {
		var err error
		if c, err = connect(w.host+":6379", password); err != nil {
			return nil, err
		}
	}
	if err := c.do("SET k v"); err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

func (w *writer) end() (written int, failed []error) {
	select {
	case <-w.stop:
	default:
		close(w.stop)
	}
	w.done.Wait()
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.written, w.failed
}
