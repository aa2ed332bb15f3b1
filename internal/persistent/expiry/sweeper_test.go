package expiry_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/clocks"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/expiry"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestSweeper(t *testing.T) {
	server := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	for _, engine := range []string{"mariadb", "sqlite"} {
		for name, test := range map[string]func(*fixture){
			"age": testAge, "folder": testFolder, "replaced": testReplaced, "removed": testRemovedRule, "stale": testStaleView,
			"clock": testWrongClock, "spared": testSpared, "results": testResults, "pages": testPages, "removal": testKeptBucket,
		} {
			t.Run(engine+"/"+name, func(t *testing.T) {
				t.Setenv("FRAMEDB_TEST_ENGINE", engine)
				test(newFixture(t, server))
			})
		}
	}
}

func testAge(f *fixture) {
	f.put("raw/old", "raw/renewed", "raw/keep/a", "tmp/a")
	f.putWith("raw/large", strings.Repeat("x", bodies.MaxInline+1), objects.PutOptions{})
	f.putWith("raw/ttl", "bytes", objects.PutOptions{TTL: 10 * week})
	f.age(week)
	f.put("raw/young", "raw/renewed")

	f.setRule("raw/=7d")
	f.setRule("raw/keep/=30d")
	f.setRule("tmp/=8d")
	f.check(f.sweep())
	f.wantKeys("raw/young", "raw/renewed", "tmp/a")

	_, err := f.bucket.Sweep(f.Context(), objects.SweepAges{})
	f.check(err)
	used, err := f.bucket.Catalog.Bytes(f.Context())
	f.check(err)
	if left, want := f.bucket.Files.Hidden(f), int64(3*len("bytes")); left != 0 || used != want {
		f.Errorf("got %d leftovers and %d bytes, want none and %d", left, used, want)
	}
}

func testFolder(f *fixture) {
	outside := []string{
		"raw", "raw.txt", "raw0", "raw2/a", "raw /a", "RAW/a", "Raw/a", "ráw/a", "a/raw/a", "/raw/a",
		"axb/a", "a%b", "a%bc/a", "ab/a", "cxd/a", "c_d2/a", `e\f`, "ef/a", "É/a", "e/a", "ê/a", "\U0001F601/a",
	}
	f.put(outside...)
	f.put("raw/", "raw/a", "raw//a", "raw/deep/er", "raw/\U0010FFFF", "a%b/a", "c_d/a", `e\f/a`, "é/a", "\U0001F600/a")
	f.age(week)

	for _, folder := range []string{"raw/", "a%b/", "c_d/", `e\f/`, "é/", "\U0001F600/"} {
		f.setRule(folder + "=7d")
	}
	f.check(f.sweep())
	f.wantKeys(outside...)

	f.setRule("*=7d")
	f.check(f.sweep())
	f.wantKeys()
}

func testReplaced(f *fixture) {
	large := strings.Repeat("x", bodies.MaxInline+1)
	f.put("raw/same", "raw/other", "raw/again", "raw/gone", "raw/old")
	f.putWith("raw/large", large, objects.PutOptions{})
	f.age(week)
	f.setRule("raw/=7d")

	f.beforeDelete = func() {
		f.check(f.bucket.Delete(f.Context(), "raw/again", objects.Condition{}))
		f.check(f.bucket.Delete(f.Context(), "raw/gone", objects.Condition{}))
		f.put("raw/same", "raw/again")
		f.putWith("raw/other", "other bytes", objects.PutOptions{})
		f.putWith("raw/large", large, objects.PutOptions{})
	}
	f.check(f.sweep())
	f.wantKeys("raw/same", "raw/other", "raw/again", "raw/large")

	_, err := f.bucket.Sweep(f.Context(), objects.SweepAges{})
	f.check(err)
	if got, _, err := f.bucket.ReadAll(f.Context(), "raw/large", objects.MaxSize); string(got) != large {
		f.Errorf("got %d bytes and %v, want %d bytes", len(got), err, len(large))
	}
}

func testRemovedRule(f *fixture) {
	f.put("raw/a")
	f.age(week)

	for _, change := range []string{"raw/=never", "raw/=8d"} {
		f.setRule("raw/=7d")
		f.beforeDelete = func() { f.setRule(change) }
		f.check(f.sweep())
		f.wantKeys("raw/a")
	}
}

func testStaleView(f *fixture) {
	f.put("raw/a")
	f.age(week)
	f.setRule("raw/=7d")

	f.owner.Cut(true)
	f.setRule("raw/=never")
	if err := f.sweep(); !errors.Is(err, wire.ErrNoLeader) {
		f.Errorf("got %v, want %v", err, wire.ErrNoLeader)
	}
	f.wantKeys("raw/a")

	// The owner learns of the removal only by asking.
	f.cfg.CatchUp = func(context.Context) error {
		f.owner.Cut(false)
		return nil
	}
	f.check(f.sweep())
	f.wantKeys("raw/a")
}

func testWrongClock(f *fixture) {
	watch := clocks.New(time.Time{})
	watch.SetPeers(nil)
	isPauseOver := false
	f.cfg.Trusts = func(id wire.FrameDBID, now time.Time) bool {
		return watch.TrustsDatabase(string(id), now) || isPauseOver
	}

	f.put("raw/a")
	f.setRule("raw/=7d")

	f.age(2 * week) // the database's clock jumps
	sweeper := expiry.NewSweeper(f.cfg)
	f.check(sweeper.Sweep(f.Context(), "corpus"))
	f.wantKeys("raw/a")

	isPauseOver = true
	f.check(sweeper.Sweep(f.Context(), "corpus"))
	f.wantKeys()
}

func testSpared(f *fixture) {
	const segment = "recordings/gate/2026-01-02/03/04-05.000.ts"
	f.put(segment, "recordings/interview.wav", "results/words.json", "results/run-1/table.csv")
	f.putWith("results/words/gone.txt", "1", ofJob)

	hidden := f.bucket.Store.Hidden()
	_, err := hidden.Put(f.Context(), "part", strings.NewReader("bytes"), objects.PutOptions{})
	f.check(err)

	f.age(week)
	f.setRule("*=1d")

	var loss expiry.Loss
	f.check(loss.Add(f.Context(), f.bucket.Store, wire.ExpiryRule{Folder: "*", AgeMS: week.Milliseconds()}, f.now))
	if want := (expiry.Loss{Now: 2}); loss != want {
		f.Errorf("got %+v, want %+v", loss, want)
	}

	f.check(f.sweep())
	f.wantKeys(segment, "results/words.json", "results/words/gone.txt")
	_, err = hidden.Stat(f.Context(), "part")
	f.check(err)
}

var ofJob = objects.PutOptions{User: map[string]string{"job-version": "1"}}

func testResults(f *fixture) {
	objectsOf := func(input string) []string {
		hash := objects.SumOf([]byte(input)).String()
		return []string{
			"results/words/" + input, "results/words.partial/" + input, "results/words.failed/" + hash,
			"results/words.saved/" + hash + "/1", "results/words.saved/" + hash + "/2", "results/later/results/words/" + input,
		}
	}

	f.put("results/words.json", "results/later.json", "raw/old", "raw/replaced", "other/a")
	f.put("results/later/raw/old") // a user's
	for _, key := range slices.Concat(objectsOf("raw/replaced"), objectsOf("other/a")) {
		f.putWith(key, "1", ofJob)
	}
	f.age(week)
	for _, key := range objectsOf("raw/old") {
		f.putWith(key, "1", ofJob)
	}

	f.setRule("raw/=7d")
	f.beforeDelete = func() { f.put("raw/replaced") }
	f.check(f.sweep())

	others := []string{"results/words.json", "results/later.json", "raw/replaced", "other/a", "results/later/raw/old"}
	f.wantKeys(slices.Concat(others, objectsOf("raw/replaced"), objectsOf("other/a"))...)
}

func testPages(f *fixture) {
	putAll := func(first int) (keys []string) {
		var swaps []bodies.SmallSwap
		for i := first; i < objects.MaxPage+100; i += 2 {
			keys = append(keys, fmt.Sprintf("raw/%04d", i))
			swaps = append(swaps, bodies.SmallSwap{Key: objects.Key(keys[len(keys)-1])})
		}
		f.check(f.bucket.Catalog.SwapAll(f.Context(), swaps))
		return keys
	}

	putAll(0)
	f.age(week)
	young := putAll(1)

	f.setRule("raw/=7d")
	f.check(f.sweep())
	f.wantKeys(young...)
}

func testKeptBucket(f *fixture) {
	f.put("raw/a")
	f.age(week)
	f.setRule("raw/=7d")

	f.beforeDelete = func() { f.leader.Must(f, state.RemoveStorage{ID: "corpus", KeepData: true, Adoptable: true}) }
	f.check(f.sweep())
	f.wantKeys("raw/a")
}
