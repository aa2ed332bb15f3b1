package process_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/test/testkit"
)

// stopWithBackup leaves a stopped cluster whose members have the key "first" in their base files, and
// "last" in their logs. fill adds further keys to the base files.
func (fx *fixture) stopWithBackup(s wire.ClusterSpec, fill func(master deploy.Process)) {
	members := fx.create("alpha", s)
	master := members[0].Redis
	fx.do(master, "SET", "first", "content")
	fill(master)

	for _, m := range members {
		fx.awaitReply(m.Redis, "content", "GET", "first")
		fx.awaitReply(m.Redis, "started", "BGREWRITEAOF")
		fx.awaitReply(m.Redis, "aof_rewrite_in_progress:0\r\naof_rewrite_scheduled:0", "INFO", "persistence")
	}

	fx.do(master, "SET", "last", "content")
	for _, m := range members {
		fx.awaitReply(m.Redis, "content", "GET", "last")
		fx.awaitReply(m.Redis, "aof_buffer_length:0", "INFO", "persistence")
	}
	fx.killEverything("alpha")
}

func (fx *fixture) awaitReply(e deploy.Process, want string, args ...any) {
	fx.t.Helper()
	fx.eventually(func() error {
		if got, err := fx.command(e, args...); err != nil || !strings.Contains(got, want) {
			return fmt.Errorf("%v: got %q, %v, want %q", args, got, err, want)
		}
		return nil
	})
}

// damage changes the files of member 0 that match the pattern.
func (fx *fixture) damage(pattern string, change func([]byte) []byte) {
	fx.t.Helper()
	paths, _ := filepath.Glob(filepath.Join(fx.cfg.Dir, "alpha", "0", pattern))
	if len(paths) == 0 {
		fx.t.Fatalf("got no file %s", pattern)
	}

	for _, path := range paths {
		data, err := os.ReadFile(path)
		fx.must(err)
		fx.must(os.WriteFile(path, change(data), 0o600))
	}
}

// followRemedy applies a spec until that fails with a command, and runs the command.
func (fx *fixture) followRemedy(s wire.ClusterSpec, program string) {
	fx.t.Helper()
	pattern := regexp.MustCompile("`(" + program + ") ")

	var advice string
	fx.eventually(func() error {
		advice = fmt.Sprint(fx.Apply(fx.ctx, "alpha", s))
		if !pattern.MatchString(advice) {
			return errors.New("got no remedy: " + advice)
		}
		return nil
	})

	program = pattern.FindStringSubmatch(advice)[1]
	command := exec.Command(program, testkit.RemedyArgs(fx.t, advice, program+" ")...)
	command.Stdin = strings.NewReader("y\n")
	if out, err := command.CombinedOutput(); err != nil {
		fx.t.Fatalf("%s: got %v, want success:\n%s", command, err, out)
	}

	fx.eventually(func() error { return fx.Apply(fx.ctx, "alpha", s) })
	fx.apply("alpha", s) // starts the members that have waited for the master to load
}

func cutEnd(data []byte) []byte { return data[:len(data)-10] }

func garble(data []byte) []byte { return append([]byte("*2\r\nnot a command\r\n"), data...) }

func TestDamagedBackupYieldsAfterItsRemedy(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		file   string
		change func([]byte) []byte
	}{
		"a short base":  {"*.base.rdb", cutEnd},
		"an empty base": {"*.base.rdb", func([]byte) []byte { return nil }},
		"a manifest":    {"*.manifest", func(data []byte) []byte { return append(data, "junk\n"...) }},
		"commands":      {"*.incr.aof", garble},
	} {
		t.Run(name, func(t *testing.T) {
			fx := newFixture(t)
			s := specWithoutFailover(2)
			s.Backup = true
			fx.stopWithBackup(s, func(deploy.Process) {})
			fx.damage("appendonlydir/"+c.file, c.change)

			fx.followRemedy(s, "mv")
			master := fx.synced("alpha", 2).Redis
			fx.awaitReply(master, "content", "GET", "first")
			fx.awaitReply(master, "content", "GET", "last")
		})
	}
}

func TestDamagedCommandsAreCutByTheirRemedy(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	s.Backup = true
	fx.stopWithBackup(s, func(deploy.Process) {})
	fx.damage("appendonlydir/*.incr.aof", func(data []byte) []byte { return append(data, garble(data)...) })

	fx.followRemedy(s, `\w+-check-aof`)
	fx.awaitReply(fx.observe("alpha")[0].Redis, "content", "GET", "last")
}

// stopWithSlowBackup is like stopWithBackup. After its next start, Redis answers while it loads the files.
func (fx *fixture) stopWithSlowBackup(s wire.ClusterSpec) {
	fx.stopWithBackup(s, func(master deploy.Process) {
		fx.do(master, "EVAL", "for i = 1, 200 do redis.call('SET', i, string.rep(i, 5) .. redis.sha1hex(i) .. redis.sha1hex(-i)) end return 'OK'", 0)
	})

	// These options make a small file load like a large one.
	slow := filepath.Join(filepath.Dir(fx.cfg.Dir), "redis-server")
	const script = `#!/bin/sh
case $1 in *redis.conf) printf 'key-load-delay 5000\nloading-process-events-interval-bytes 1024\n' >>"$1"; esac
exec redis-server "$@"
`
	fx.must(os.WriteFile(slow, []byte(script), 0o700))
	fx.cfg.RedisServer = slow
	fx.open()
}

func TestDamageThatRedisFindsAfterItHasAnsweredHasARemedy(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	s.Backup = true
	fx.stopWithSlowBackup(s)
	fx.damage("appendonlydir/*.base.rdb", cutEnd)

	fx.followRemedy(s, "mv")
	fx.synced("alpha", 1)
}

func TestReplicaStartsOnceItsMasterHasLoaded(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(2)
	s.Backup = true
	fx.stopWithSlowBackup(s)

	fx.apply("alpha", s)
	fx.synced("alpha", 2)
	fx.awaitReply(fx.observe("alpha")[1].Redis, "content", "GET", "last")
}

func TestDamagedSnapshotHasARemedy(t *testing.T) {
	fx := newFixture(t)
	s := specWithoutFailover(1)
	fx.do(fx.create("alpha", s)[0].Redis, "SAVE")
	fx.killEverything("alpha")
	fx.damage("dump.rdb", cutEnd)

	fx.followRemedy(s, "mv")
	fx.synced("alpha", 1)
}
