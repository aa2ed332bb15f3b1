package objectcache

import (
	"bytes"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/internal/lib/freespace"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const diskSize = 10_000 // so that the cache keeps 1,000 bytes free

// testCache is a cache on a disk that it shares with others.
type testCache struct {
	*Cache
	t      *testing.T
	others *atomic.Int64 // the bytes that others use
}

func newCache(t *testing.T, limit int64) testCache { return loadCache(t, t.TempDir(), limit) }

func loadCache(t *testing.T, dir string, limit int64) testCache {
	t.Helper()
	others := &atomic.Int64{}

	cache, err := Load(Config{Dir: dir, Limit: limit, Measure: func() (freespace.Space, error) {
		return freespace.Space{Size: diskSize, Free: diskSize - others.Load() - bytesIn(dir)}, nil
	}})
	if err != nil {
		t.Fatal(err)
	}
	return testCache{cache, t, others}
}

func bytesIn(dir string) (n int64) {
	files, _ := os.ReadDir(dir)
	for _, file := range files {
		if info, err := file.Info(); err == nil {
			n += info.Size()
		}
	}
	return n
}

func keyOf(n byte) Key { return Key{"corpus", bodies.Name{n}} }

func (c testCache) put(key Key, size int) (fits bool) {
	fill := c.Begin(key, int64(size))
	if fill == nil {
		return false
	}

	fill.Write(make([]byte, size))
	fill.Commit()
	return true
}

// wantEntries also checks that the folder has no other bytes.
func (c testCache) wantEntries(want ...byte) {
	c.t.Helper()
	var got []byte
	for key := range c.entries {
		got = append(got, key.Name[0])
	}
	slices.Sort(got)

	if onDisk := bytesIn(c.cfg.Dir); !bytes.Equal(got, want) || onDisk != c.Bytes() || c.reserved != 0 {
		c.t.Errorf("got the entries %v of %d bytes, %d on disk and %d reserved, want %v and nothing else", got, c.Bytes(), onDisk, c.reserved, want)
	}
}

func TestCacheEvictsTheLeastRecentlyUsed(t *testing.T) {
	t.Parallel()
	c := newCache(t, 300)
	for n := range byte(3) {
		c.put(keyOf(n), 100)
	}

	c.Open(keyOf(0), 100).Close()
	c.put(keyOf(3), 100)
	c.wantEntries(0, 2, 3)
}

func TestCacheEvictsNothingForAnObjectThatCannotFit(t *testing.T) {
	t.Parallel()
	c := newCache(t, 3000)
	c.put(keyOf(0), 100)

	aboveLimit := c.put(keyOf(1), 3001)
	c.others.Store(8000)
	if aboveDisk := c.put(keyOf(2), 1001); aboveLimit || aboveDisk {
		t.Errorf("got room above the limit: %v, and above the disk: %v, want neither", aboveLimit, aboveDisk)
	}
	c.wantEntries(0)
}

func TestCacheLimitIsATenthOfTheDiskOrNothing(t *testing.T) {
	t.Parallel()
	c := newCache(t, Automatic)
	c.put(keyOf(0), 1000)
	c.put(keyOf(1), 1001)
	c.wantEntries(0)

	disabled := loadCache(t, c.cfg.Dir, 0)
	disabled.put(keyOf(2), 1)
	disabled.wantEntries()
}

func TestCacheGivesWayWhenTheDiskIsShort(t *testing.T) {
	t.Parallel()
	c := newCache(t, 5000)
	for n := range byte(3) {
		c.put(keyOf(n), 1000)
	}

	c.others.Store(6500)
	c.Yield(0)
	c.wantEntries(1, 2)

	c.Yield(1000)
	c.wantEntries(2)

	fill := c.Begin(keyOf(3), 200)
	fill.Write(make([]byte, 100))
	c.others.Store(9500)
	c.Yield(0)
	c.wantEntries()

	fill.Commit()
	c.wantEntries()
}

func TestCacheSurvivesARestartWithoutItsHalfWrittenFiles(t *testing.T) {
	t.Parallel()
	c := newCache(t, 5000)
	c.put(keyOf(0), 100)
	c.put(keyOf(1), 100)

	fill := c.Begin(keyOf(2), 100)
	defer fill.Abandon()
	fill.Write(make([]byte, 50))

	cut := c.fileOf(keyOf(1)) // as after a power failure
	os.Remove(cut)
	os.WriteFile(cut, make([]byte, 10), 0o444)

	restarted := loadCache(t, c.cfg.Dir, 5000)
	if restarted.Open(keyOf(1), 100) != nil {
		t.Error("got a file that is too short")
	}
	restarted.wantEntries(0)
}

func TestCacheForgetsRemovedInstances(t *testing.T) {
	t.Parallel()
	c := newCache(t, 5000)
	c.put(keyOf(0), 100)
	c.put(Key{"removed", bodies.Name{1}}, 100)

	c.Retain(func(scope string) bool { return scope == "corpus" })
	c.wantEntries(0)
}

func (c testCache) fileOf(key Key) string {
	c.t.Helper()
	file := c.Open(key, 100)
	if file == nil {
		c.t.Fatalf("got no file of %v", key)
	}

	file.Close()
	return file.Name()
}

func TestCacheFilesAreOpenOnlyToThoseWhoKnowTheirNames(t *testing.T) {
	t.Parallel()
	c := loadCache(t, filepath.Join(t.TempDir(), "cache"), 5000)
	c.put(keyOf(0), 100)
	first := c.fileOf(keyOf(0))

	for path, want := range map[string]os.FileMode{c.cfg.Dir: 0o711, first: 0o444} {
		if info, err := os.Stat(path); err != nil || info.Mode().Perm() != want {
			t.Errorf("%s: got %v and %v, want the mode %v", path, info, err, want)
		}
	}

	c.put(keyOf(0), 100)
	if c.fileOf(keyOf(0)) == first {
		t.Errorf("got the name %s twice, want one that does not follow from the key", first)
	}
	c.wantEntries(0)
}

func TestCacheRenamesTheFilesOfAnEarlierRelease(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	guessable := filepath.Join(dir, "corpus@"+keyOf(0).Name.String())
	os.WriteFile(guessable, make([]byte, 100), 0o444)

	c := loadCache(t, dir, 5000)
	if c.fileOf(keyOf(0)) == guessable {
		t.Errorf("got the name %s, want one that does not follow from the key", guessable)
	}
	c.wantEntries(0)
}

func TestCacheKeepsItsLimitsUnderRandomUse(t *testing.T) {
	t.Parallel()
	c, chance := newCache(t, 2000), rand.New(rand.NewPCG(1, 2))

	for range 300 {
		key, size := keyOf(byte(chance.IntN(10))), chance.IntN(2500)
		c.others.Store(chance.Int64N(diskSize))

		if fill := c.Begin(key, []int64{-1, int64(size)}[chance.IntN(2)]); fill != nil {
			io.CopyBuffer(fill, io.LimitReader(rand.NewChaCha8([32]byte{}), int64(size)), make([]byte, 300))
			[]func(){fill.Commit, fill.Abandon}[chance.IntN(2)]()
		}
		c.Yield(0)

		room := max(min(2000, diskSize-1000-c.others.Load()), 0)
		if onDisk := bytesIn(c.cfg.Dir); onDisk != c.Bytes() || onDisk > room || c.reserved != 0 {
			t.Fatalf("got %d bytes on disk, %d counted and %d reserved, want the same, at most %d, and none", onDisk, c.Bytes(), c.reserved, room)
		}
	}
}

func FuzzKeyFileName(f *testing.F) {
	for _, seed := range []string{entry{key: keyOf(1)}.fileName(), "part-123", "@", "a@b@" + bodies.Name{}.String()} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, name string) {
		if e, hasSecret, valid := parseEntry(name); valid && hasSecret && e.fileName() != name {
			t.Errorf("got the name %q back, want %q", e.fileName(), name)
		}
	})
}
