package process_test

import (
	"errors"
	"fmt"
	"strings"
	"syscall"
	"testing"
)

// A replica that starts while its master is frozen answers with a retryable error until it
// has synced.
func TestEmptyReplicaReportsNoFrameAsMissing(t *testing.T) {
	b := newFixture(t)
	members := b.create("alpha", slow(2))
	master, replica := members[0].Redis, members[1].Redis
	b.do(master, "SET", "frame", "kept")
	b.kill("alpha", replica)
	pid := b.pid(master)
	if err := syscall.Kill(pid, syscall.SIGSTOP); err != nil {
		t.Fatal(err)
	}
	defer syscall.Kill(pid, syscall.SIGCONT)
	b.apply("alpha", slow(2))
	if got, err := b.ask(replica, "EXISTS", "frame"); err == nil || !strings.HasPrefix(err.Error(), "MASTERDOWN") {
		t.Errorf("without data it says of a frame: %q, %v", got, err)
	}
	if err := syscall.Kill(pid, syscall.SIGCONT); err != nil {
		t.Fatal(err)
	}
	b.eventually(func() error {
		switch got, err := b.ask(replica, "GET", "frame"); {
		case err != nil:
			return err
		case got != "kept":
			return errors.New(fmt.Sprint("the frame is ", got))
		}
		return nil
	})
}

// The master must start again from its backup. If it waited, Sentinel would
// promote the empty replica, and the master would copy from that.
func TestMasterKeepsBackupIfKilledBeforeFirstSync(t *testing.T) {
	b := newFixture(t)
	s := spec(1)
	s.Backup, s.DownAfter = true, 3_600_000
	master := b.create("alpha", s)[0].Redis
	b.do(master, "CONFIG", "SET", "appendfsync", "always")
	b.do(master, "SET", "frame", "kept")
	b.do(master, "CONFIG", "SET", "repl-diskless-sync-delay", 3600) // the copy never begins
	s.Replicas = 2
	b.apply("alpha", s)
	b.kill("alpha", master)
	b.eventually(func() error {
		b.apply("alpha", s)
		for _, m := range b.observe("alpha") {
			if got, err := b.ask(m.Redis, "GET", "frame"); got != "kept" {
				return fmt.Errorf("%s has %q (%v): %s", m.ID, got, err, m.Redis.Reason)
			}
		}
		return nil
	})
}
