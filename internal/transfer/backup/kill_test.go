package backup_test

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// kills returns how many times a test kills its victim: n, or 50 with FRAMEDB_TEST_LARGE.
func kills(n int) int {
	if os.Getenv("FRAMEDB_TEST_LARGE") != "" {
		return 50
	}
	return n
}

// childPlan is the environment variable that passes a plan to TestHelperProcess.
const childPlan = "FRAMEDB_TEST_BACKUP_CHILD"

type plan struct {
	Target  backup.Target
	Redis   string // host:port; empty for DSN
	DSN     string
	Restore backup.Name
	Backup  backup.Name
	Steps   int // progress callbacks before the child kills itself; 0 picks a random number
}

// TestHelperProcess makes a backup or a restore when one of the kill tests runs it.
func TestHelperProcess(t *testing.T) {
	text := os.Getenv(childPlan)
	if text == "" {
		t.Skip("it runs only as the child process of another test")
	}
	var p plan
	if err := json.Unmarshal([]byte(text), &p); err != nil {
		t.Fatal(err)
	}
	store := p.store(t)
	repo := open(t, p.Target)
	die := func() { syscall.Kill(os.Getpid(), syscall.SIGKILL) }
	step := func(backup.Progress) {
		switch p.Steps--; p.Steps {
		case 0:
			time.AfterFunc(rand.N(1+rand.N(200*time.Millisecond)), die)
		case -8: // a fast machine must not outrun the timer
			die()
		}
	}
	var err error
	if p.Backup != "" {
		_, err = repo.Backup(t.Context(), source, store, backup.Options{Name: p.Backup, Progress: step})
	} else {
		_, err = repo.Restore(t.Context(), source, p.Restore, store, backup.RestoreOptions{Overwrite: true, Progress: step})
	}
	if err != nil {
		t.Fatal(err)
	}
	fmt.Println("done")
}

func (p plan) store(t *testing.T) *objects.Store {
	t.Helper()
	if p.DSN != "" {
		return sqlAt(t, p.DSN)
	}
	rdb := redis.NewClient(&redis.Options{Addr: p.Redis, Password: redistest.Password})
	t.Cleanup(func() { rdb.Close() })
	return redisAt(rdb)
}

// killed runs a child that is killed at a random point of its work. It reports
// whether the child was done before.
func killed(t *testing.T, p plan) (done bool) {
	t.Helper()
	if p.Steps == 0 {
		p.Steps = 1 + rand.IntN(2*fillObjects)
	}
	text, err := json.Marshal(p)
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	cmd := exec.CommandContext(ctx, os.Args[0], "-test.run=^TestHelperProcess$", "-test.v=false")
	cmd.Env = append(os.Environ(), childPlan+"="+string(text))
	out, err := cmd.CombinedOutput()
	done = strings.HasPrefix(string(out), "done\n")
	if err != nil && !done && strings.Contains(string(out), "FAIL") {
		t.Errorf("the child failed by itself: %v\n%s", err, out)
	}
	return done
}

const fillObjects = 61

// killHalfway kills a child when it has transferred some objects, but not all.
// Each object takes two progress callbacks.
func killHalfway(t *testing.T, p plan) {
	t.Helper()
	p.Steps = fillObjects
	if killed(t, p) {
		t.Fatal("the child finished")
	}
}

// fill stores 10 MiB of objects, one of them larger than a piece.
func fill(t *testing.T, store *objects.Store, seed string) map[objects.Key][]byte {
	t.Helper()
	all := map[objects.Key][]byte{"large": content(seed, 9<<20)}
	for i := range fillObjects - 1 {
		all[objects.Key(fmt.Sprint("small/", i))] = content(fmt.Sprint(seed, i), 20_000)
	}
	for key, data := range all {
		put(t, store, key, data, objects.PutOptions{})
	}
	return all
}

// refill replaces some of fill's objects, including the large one.
func refill(t *testing.T, store *objects.Store, all map[objects.Key][]byte, seed string) {
	t.Helper()
	for _, key := range []objects.Key{"large", "small/1", "small/20", "small/40"} {
		all[key] = content(seed+string(key), int64(len(all[key])))
		put(t, store, key, all[key], objects.PutOptions{})
	}
}

// TestBackupResumesAfterKill kills processes during backups. Each backup must be complete or absent,
// and the next attempt must resume it.
func TestBackupResumesAfterKill(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	killBackups(t, plan{Redis: redistest.Start(t).Addr()})
}

// TestStorageBackupResumesAfterKill does the same with a persistent instance.
func TestStorageBackupResumesAfterKill(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	killBackups(t, plan{DSN: mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0").SocketDSN()})
}

func killBackups(t *testing.T, p plan) {
	t.Helper()
	s3 := startS3(t)
	p.Target = target(s3)
	repo, store := open(t, p.Target), p.store(t)
	fill(t, store, "resumed")
	p.Backup = "resumed"
	killHalfway(t, p)
	if report := mustBackUp(t, repo, store, p.Backup); report.Sent >= report.Bytes {
		t.Errorf("the backup was not resumed: %+v", report)
	}
	for n, round := 0, 0; n < kills(21); round++ {
		all := fill(t, store, fmt.Sprint("round", round))
		p.Backup = backup.Name(fmt.Sprint("backup-", round))
		ok := false
		for tries := 0; tries < 9 && !ok; tries++ {
			child := p
			endpoint, stop := s3.Listen()
			child.Target.Endpoint = endpoint
			done := killed(t, child)
			stop() // the server may still be storing the child's head
			if !done {
				n++
			}
			ok = slices.Contains(names(t, repo), p.Backup) // the child may have died after writing the head
			if done && !ok {
				t.Fatal("a backup that was acknowledged is not there")
			}
			if !ok && tries%3 == 1 {
				refill(t, store, all, fmt.Sprint(round, tries))
			}
		}
		_, err := repo.Backup(t.Context(), source, store, backup.Options{Name: p.Backup})
		if (wire.CodeOf(err) == wire.CodeAlreadyExists) != ok || err != nil && !ok {
			t.Fatalf("there %v, then %v", ok, err)
		}
		verify(t, repo, p.Backup)
		to, _ := newRedis(t)
		if got := restore(t, repo, p.Backup, to, backup.RestoreOptions{}); got.Objects != fillObjects {
			t.Errorf("%+v", got)
		}
		for key, data := range all {
			expect(t, to, key, data)
		}
	}
	checkSweeps(t, repo, s3)
}

// checkSweeps checks that sweeps leave all backups intact, and leave nothing once the
// backups are deleted.
func checkSweeps(t *testing.T, repo *backup.Repository, s3 *s3test.Server) {
	t.Helper()
	for range 2 {
		if _, err := repo.SweepAfter(t.Context(), source, 0, 0); err != nil {
			t.Fatal(err)
		}
	}
	all := names(t, repo)
	for _, name := range all {
		verify(t, repo, name)
	}
	for _, name := range all {
		if err := repo.Delete(t.Context(), source, name); err != nil {
			t.Fatal(err)
		}
	}
	expectNothingLeft(t, repo, s3)
}

// TestRestoreResumesAfterKill kills processes during restores. Each object must be complete, old or
// restored, and the next attempt must resume the restore.
func TestRestoreResumesAfterKill(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	from, _ := newRedis(t)
	want := fill(t, from, "backup")
	mustBackUp(t, repo, from, "one")
	server := redistest.Start(t)
	to := redisAt(server.Client())
	p := plan{Target: target(s3), Redis: server.Addr(), Restore: "one"}
	killHalfway(t, p)
	if got := restore(t, repo, "one", to, backup.RestoreOptions{Overwrite: true}); got.Same == 0 || got.Objects == 0 {
		t.Errorf("the restore was not resumed: %+v", got)
	}
	for n, round := 0, 0; n < kills(12); round++ {
		old := fill(t, to, fmt.Sprint("old", round))
		for range 3 {
			if killed(t, p) {
				break
			}
			n++
			for key := range want {
				got, _, err := to.ReadAll(t.Context(), key, 1<<30)
				if err != nil || !bytes.Equal(got, want[key]) && !bytes.Equal(got, old[key]) {
					t.Errorf("%q has %d bytes that are neither old nor new, %v", key, len(got), err)
				}
			}
		}
		restore(t, repo, "one", to, backup.RestoreOptions{Overwrite: true})
		for key, data := range want {
			expect(t, to, key, data)
		}
	}
}

// TestBackupSurvivesS3Outage cuts all S3 connections during backups and restores. They must succeed, at
// the latest on the next attempt.
func TestBackupSurvivesS3Outage(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	from, _ := newRedis(t)
	to, _ := newRedis(t)
	crashes(t, s3, s3, from, to)
}

// TestBackupSurvivesDatabaseKill does the same with a kill and restart of the database.
func TestBackupSurvivesDatabaseKill(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	db := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=2") // enough for the death of a process
	db.Settle()
	crashes(t, startS3(t), db, sqlAt(t, db.Database()), sqlAt(t, db.Database()))
}

// server is what is killed.
type server interface {
	Kill()
	Restart()
}

func crashes(t *testing.T, s3 *s3test.Server, victim server, from, to *objects.Store) {
	t.Helper()
	repo := open(t, target(s3))
	all := fill(t, from, "before")
	start := time.Now()
	mustBackUp(t, repo, from, "zero")
	timeout := time.Since(start) * 3 / 2
	for round := range kills(4) {
		refill(t, from, all, fmt.Sprint(round))
		name := backup.Name(fmt.Sprint("backup-", round))
		crash(t, victim, timeout, func() error {
			_, err := repo.Backup(t.Context(), source, from, backup.Options{Name: name})
			if err != nil && slices.Contains(names(t, repo), name) {
				return nil
			}
			return err
		})
		verify(t, repo, name)
		crash(t, victim, timeout, func() error {
			_, err := repo.Restore(t.Context(), source, name, to, backup.RestoreOptions{Overwrite: true})
			return err
		})
		for key, data := range all {
			expect(t, to, key, data)
			expect(t, from, key, data)
		}
	}
	checkSweeps(t, repo, s3)
}

// crash kills the server at a random point of f, which is done again if it
// fails.
func crash(t *testing.T, victim server, timeout time.Duration, f func() error) {
	t.Helper()
	end := make(chan error, 1)
	go func() { end <- f() }()
	<-time.After(rand.N(timeout)) // a random point, not a wait for something
	victim.Kill()
	victim.Restart()
	if err := <-end; err != nil {
		t.Logf("at first: %v", err)
		if err := f(); err != nil {
			t.Fatalf("again: %v", err)
		}
	}
}
