package backup_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

// A sweep deletes exactly the pieces that no backup uses.
func TestSweepDeletesOnlyUnusedPieces(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	rnd := rand.New(rand.NewPCG(1, 2))
	states := map[backup.Name]map[objects.Key]int{}
	now := map[objects.Key]int{}
	for step := range 60 {
		switch rnd.IntN(5) {
		case 0, 1:
			key := objects.Key(fmt.Sprint("k", rnd.IntN(6)))
			now[key] = rnd.IntN(8) // contents come back
			put(t, store, key, content(fmt.Sprint(now[key]), 1000), objects.PutOptions{})
		case 2:
			name := backup.Name(fmt.Sprint("b", step))
			mustBackUp(t, repo, store, name)
			states[name] = map[objects.Key]int{}
			for k, v := range now {
				states[name][k] = v
			}
		case 3:
			for name := range states {
				if err := repo.Delete(t.Context(), source, name); err != nil {
					t.Fatal(err)
				}
				delete(states, name)
				break
			}
		case 4:
			if _, err := repo.SweepAfter(t.Context(), source, 0, 0); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, state := range states {
		to, _ := newRedis(t)
		restore(t, repo, name, to, backup.RestoreOptions{})
		for key, v := range state {
			expect(t, to, key, content(fmt.Sprint(v), 1000))
		}
		if err := repo.Delete(t.Context(), source, name); err != nil {
			t.Fatal(err)
		}
	}
	expectNothingLeft(t, repo, s3)
}

// The pieces of an interrupted run stay available to the next run until the first counts
// as abandoned. Then they are deleted.
func TestSweepKeepsPiecesOfInterruptedRun(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	for i := range 20 {
		put(t, store, objects.Key(fmt.Sprint("o", i)), content(fmt.Sprint(i), 100), objects.PutOptions{})
	}
	interrupt := func() {
		t.Helper()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		p := progressRecorder{hook: func(p backup.Progress) {
			if p.Transferred >= 1000 {
				cancel()
			}
		}}
		if _, err := repo.Backup(ctx, source, store, backup.Options{Name: "one", Parallel: 1, Progress: p.report}); err == nil {
			t.Fatal("it was not interrupted")
		}
	}
	interrupt()
	if s, err := repo.SweepAfter(t.Context(), source, backup.Abandoned, 0); err != nil || s != (backup.Swept{}) {
		t.Errorf("of a run that may live: %+v, %v", s, err)
	}
	if report := mustBackUp(t, repo, store, "one"); report.Sent < 100 || report.Sent > 1000 {
		t.Errorf("it did not go on: %+v", report)
	}
	if err := repo.Delete(t.Context(), source, "one"); err != nil {
		t.Fatal(err)
	}
	expectNothingLeft(t, repo, s3)
	interrupt()
	expectNothingLeft(t, repo, s3)
}

// expectNothingLeft sweeps without waiting periods and checks that nothing remains.
func expectNothingLeft(t *testing.T, repo *backup.Repository, s3 *s3test.Server) {
	t.Helper()
	for range 2 {
		if _, err := repo.SweepAfter(t.Context(), source, 0, 0); err != nil {
			t.Fatal(err)
		}
	}
	for _, dir := range []string{"/data/", "/marks/", "/runs/", "/backups/"} {
		if left := s3.Keys(bucket, dir); len(left) != 0 {
			t.Errorf("left in %s: %v", dir, left)
		}
	}
}

// With the real waiting periods, nothing is deleted at once.
func TestSweepHonorsGracePeriods(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	put(t, store, "o", []byte("some"), objects.PutOptions{})
	mustBackUp(t, repo, store, "one")
	if err := repo.Delete(t.Context(), source, "one"); err != nil {
		t.Fatal(err)
	}
	for i, want := range []int{2, 0} { // the object and the manifest's body
		if s, err := repo.Sweep(t.Context(), source); err != nil || s.Marked != want || s.Dropped != 0 {
			t.Errorf("sweep %d: %+v, %v", i, s, err)
		}
	}
	// Marked ones are sent again, not used.
	if report := mustBackUp(t, repo, store, "two"); report.Sent != 4 {
		t.Errorf("%+v", report)
	}
	if s, err := repo.SweepAfter(t.Context(), source, backup.Abandoned, 0); err != nil || s.Dropped != 2 {
		t.Errorf("%+v, %v", s, err)
	}
	verify(t, repo, "two")
}

// If a sweep marks a piece that a running backup uses, the backup restarts without it.
func TestBackupRestartsWhenSweepMarksItsPiece(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	repo := open(t, target(s3))
	store, _ := newRedis(t)
	for i := range 20 {
		put(t, store, objects.Key(fmt.Sprint("o", i)), content(fmt.Sprint(i), 100), objects.PutOptions{})
	}
	mustBackUp(t, repo, store, "one")
	swept := false
	p := progressRecorder{hook: func(p backup.Progress) {
		if p.Objects < 5 || swept {
			return
		}
		swept = true
		if err := repo.Delete(t.Context(), source, "one"); err != nil {
			t.Error(err)
		}
		if s, err := repo.SweepAfter(t.Context(), source, backup.Abandoned, backup.Grace); err != nil || s.Marked < 20 {
			t.Errorf("%+v, %v", s, err)
		}
	}}
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: "two", Progress: p.report})
	if err != nil || report.Objects != 20 || report.Sent != 2000 {
		t.Errorf("%+v, %v", report, err)
	}
	for range 2 {
		if _, err := repo.SweepAfter(t.Context(), source, time.Hour, 0); err != nil {
			t.Fatal(err)
		}
	}
	verify(t, repo, "two")
}
