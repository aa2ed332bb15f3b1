package buckets

import (
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// Concurrent puts share the syncs of the database and of the folders.
func TestBucketLosesNoAcknowledgedPutInPowerCuts(t *testing.T) {
	t.Parallel()
	settings := map[wire.Engine][]string{wire.EngineMariaDB: nil, wire.EngineSQLite: {agenttest.WithoutMariaDB}}

	for engine, env := range settings {
		t.Run(string(engine), func(t *testing.T) {
			t.Parallel()
			a := agenttest.New(t, env...)
			disk := a.MountDisk()
			a.StartReady()
			a.Framedb("bucket create corpus", 0)
			a.AwaitEngine("corpus", engine)

			// The sync of a body also commits ext4's journal, and could hide that a row was not synced.
			var acknowledged sync.Map
			for cut, sizes := range [][]int{{100, 20_000}, {bodies.MaxInline + 1}, {100, 20_000, noiseSize}} {
				putUntilPowerCut(t, a, disk, fmt.Sprint(cut), sizes, &acknowledged)

				a.StartReady()
				for key, size := range acknowledged.Range {
					if err := checkCorpus(a, key.(string), size.(int)); err != nil {
						t.Fatalf("got %v for %s, want the %d bytes that were acknowledged", err, key, size)
					}
				}
			}
			a.Framedb("bucket check corpus", 0)
		})
	}
}

// putUntilPowerCut records the size of each acknowledged put under its key.
func putUntilPowerCut(t *testing.T, a *agenttest.Agent, disk agenttest.Disk, folder string, sizes []int, acknowledged *sync.Map) {
	const writers, putsBeforeCut = 16, 6
	keyOf := func(writer, n int) string { return fmt.Sprint(folder, "/", writer, "-", n) }

	var writing sync.WaitGroup
	defer writing.Wait()
	defer disk.CutPower()

	for writer := range writers {
		writing.Go(func() {
			for n := 0; ; n++ {
				key, size := keyOf(writer, n), sizes[(writer+n)%len(sizes)]
				if putCorpus(a, key, size) != nil {
					return
				}
				acknowledged.Store(key, size)
			}
		})
	}

	for writer := range writers {
		testkit.Eventually(t, testkit.Holds(func() bool {
			_, isStored := acknowledged.Load(keyOf(writer, putsBeforeCut))
			return isStored
		}))
	}
}

// A put does not wait for the sync of its record.
func TestRebuildAfterAPowerCutHasTheSyncedRecords(t *testing.T) {
	t.Parallel()
	settings := map[wire.Engine][]string{wire.EngineMariaDB: nil, wire.EngineSQLite: {agenttest.WithoutMariaDB}}
	databases := map[wire.Engine]string{wire.EngineMariaDB: "database", wire.EngineSQLite: "sqlite"}

	for engine, env := range settings {
		t.Run(string(engine), func(t *testing.T) {
			t.Parallel()
			a := agenttest.New(t, env...)
			disk := a.MountDisk()
			a.StartReady()
			a.Framedb("bucket create corpus", 0)
			a.AwaitEngine("corpus", engine)

			cutAndRebuild := func(stored ...string) {
				t.Helper()
				disk.CutPower()
				agenttest.Must(t, os.RemoveAll(filepath.Join(folderOfCorpus(a), databases[engine])))
				a.StartReady()
				a.Framedb("bucket adopt corpus --rebuild", 0, fmt.Sprintf("ready with %d objects", len(stored)))
				for _, key := range stored {
					agenttest.Must(t, checkCorpus(a, key, noiseSize))
				}
			}

			// The first cut takes the record, and the start writes it again.
			agenttest.Must(t, putCorpus(a, "mended", noiseSize))
			disk.CutPower()
			start := time.Now()
			a.StartReady()
			awaitRecordsSynced(t, a, start)

			start = time.Now()
			agenttest.Must(t, putCorpus(a, "awaited", noiseSize))
			awaitRecordsSynced(t, a, start)
			cutAndRebuild("mended", "awaited")

			agenttest.Must(t, putCorpus(a, "replaced", noiseSize+1))
			agenttest.Must(t, putCorpus(a, "replaced", noiseSize))
			testkit.Until(t, "the replaced file is swept", testkit.Holds(func() bool { return len(matchesInFolder(a, "??/*")) == 3 }))
			cutAndRebuild("mended", "awaited", "replaced")

			agenttest.Must(t, putCorpus(a, "stopped", noiseSize))
			a.MustStop()
			cutAndRebuild("mended", "awaited", "replaced", "stopped")
		})
	}
}

// awaitRecordsSynced waits until the agent has noted that the records from before a time are on the disk.
func awaitRecordsSynced(t *testing.T, a *agenttest.Agent, since time.Time) {
	t.Helper()
	testkit.Until(t, "the records are synced", testkit.Holds(func() bool {
		info, err := os.Stat(filepath.Join(folderOfCorpus(a), "records", "complete"))
		return err == nil && info.ModTime().After(since)
	}))
}
