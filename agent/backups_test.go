package agent

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// fixedMaster is a master that never changes.
type fixedMaster struct{ *redis.Client }

func (f fixedMaster) Redis(context.Context) (*redis.Client, error) { return f.Client, nil }

func targetAt(s3 *s3test.Server, endpoint string) backup.Target {
	return backup.Target{
		Name: "s3", Endpoint: endpoint, Bucket: "backups", Insecure: true, AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile,
	}
}

// Two agents that both believe they own an instance make only one backup per scheduled
// time, and apply the retention limit.
func TestScheduledBackupRunsOncePerInstant(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	store := objects.New(redisstore.New(redisstore.Config{Master: fixedMaster{redistest.Start(t).Client()}}))
	if _, err := store.Put(t.Context(), "a", strings.NewReader("one"), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	now := time.Date(2026, 3, 1, 12, 0, 7, 0, time.UTC)
	var two [2]*backups
	for i := range two {
		b, err := newBackups([]backup.Target{targetAt(s3, s3.Endpoint)}, backup.Config{}, func(wire.FrameDBID) *objects.Store { return store })
		if err != nil {
			t.Fatal(err)
		}
		defer b.close()
		b.now = func() time.Time { return now }
		two[i] = b
	}
	plan := wire.BackupPlan{Schedule: "@every 1m", Target: "s3", Keep: 2}
	var last time.Time
	for i := range 3 {
		var work sync.WaitGroup
		for _, b := range two {
			if due, err := b.Due("disk", plan, last, now); !due || err != nil {
				t.Fatalf("instant %d: due %v, %v", i, due, err)
			}
			work.Go(func() {
				name, at, err := b.Run(t.Context(), "disk", plan)
				if want := fmt.Sprintf("planned.20260301t12%02d00z", i); name != want || at.IsZero() || err != nil {
					t.Errorf("instant %d: %s at %v, %v; want %s", i, name, at, err, want)
				}
			})
		}
		work.Wait()
		last = now
		for ; now.Sub(last) < time.Minute; now = now.Add(10 * time.Second) {
			due, err := two[1].Due("disk", plan, last, now)
			if want := now.Minute() > i; due != want || err != nil {
				t.Fatalf("at %v it is due: %v, %v", now, due, err)
			}
		}
	}
	all, err := two[0].repos["s3"].List(t.Context(), "disk")
	if err != nil || len(all) != 2 || all[0].Name != "planned.20260301t120100z" || all[1].Name != "planned.20260301t120200z" {
		t.Errorf("there are %+v, %v", all, err)
	}

	two[0].doubts = func() []clocks.Doubt { return []clocks.Doubt{{Database: "disk", Jump: 48 * time.Hour}} }
	_, _, err = two[0].Run(t.Context(), "disk", plan)
	if all, _ := two[0].repos["s3"].List(t.Context(), "disk"); len(all) != 3 || err != nil {
		t.Errorf("with a doubtful database: got %d backups and %v, want a third one", len(all), err)
	}
	two[1].doubts = func() []clocks.Doubt { return []clocks.Doubt{{Ahead: 48 * time.Hour}} }
	if due, err := two[1].Due("disk", plan, last, now.Add(48*time.Hour)); due || err != nil {
		t.Errorf("with a fast clock: got %v and %v, want no backup", due, err)
	}

	for field, bad := range map[string]wire.BackupPlan{"backup.target": {Schedule: "@daily", Target: "nowhere"}, "backup.schedule": {Schedule: "soon", Target: "s3"}} {
		if _, err := two[0].Due("disk", bad, last, now); wire.CodeOf(err) != wire.CodeInvalidArgument || wire.AsError(err).Field != field {
			t.Errorf("%+v: %v", bad, err)
		}
	}
}

// A scheduled backup leaves out a damaged object, and says so.
func TestScheduledBackupReportsDamage(t *testing.T) {
	t.Parallel()
	s3, rdb := s3test.Start(t), redistest.Start(t).Client()
	s3.MakeBucket("backups")
	store := objects.New(redisstore.New(redisstore.Config{Master: fixedMaster{rdb}}))
	rdb.MSet(t.Context(), "good", "x", "bad", "x")
	rdb.HSet(t.Context(), wire.ObjectPrefix+"bad", "size", "?")
	b, err := newBackups([]backup.Target{targetAt(s3, s3.Endpoint)}, backup.Config{}, func(wire.FrameDBID) *objects.Store { return store })
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()
	name, _, err := b.Run(t.Context(), "disk", wire.BackupPlan{Schedule: "@daily", Target: "s3"})
	if name == "" || err == nil || !strings.Contains(err.Error(), "lacks 1 damaged object: see framedb backup list disk --target s3") {
		t.Errorf("backup %q, %v", name, err)
	}
}

func TestBackupTargetIsNoPathUnlessTheAgentIsPersonal(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := backup.InitDirectory(dir); err != nil {
		t.Fatal(err)
	}
	b, err := newBackups([]backup.Target{{Name: "disk", Directory: dir}}, backup.Config{}, nil)
	if err != nil {
		t.Fatal(err)
	}
	defer b.close()

	_, err = b.Repository(wire.BackupTargetName(dir))
	if wire.CodeOf(err) != wire.CodeNotFound || !strings.Contains(err.Error(), "backup_targets") {
		t.Errorf("got %v, want a refusal that names backup_targets", err)
	}
}
