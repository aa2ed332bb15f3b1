package buckets

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestFoldersOnMariaDBWithAFullDiskAreDeletedButNotMoved(t *testing.T) {
	t.Parallel()
	const kept, keptSize = 10, 100_000
	a := agenttest.New(t, "FRAMEDB_NODE_TAG=site", "FRAMEDB_STORAGE_MIN_FREE=1048576")
	a.LimitDisk("400m")
	a.StartReady()
	createCorpusOn(a, `{}`)

	fillFolder(a, "kept/", kept, keptSize)
	fillFolder(a, "rows/", 3000, 100)
	fillFolder(a, "files/", 600, 140_000)

	object := "--addr unix://" + filepath.Dir(a.FillDisk()) + "/agent.sock object " // only the agent sees its disk

	// Puts go on until the agent has measured the disk, and has used the room that it had leased.
	testkit.Eventually(t, func() error {
		return agenttest.ContainsAll(fmt.Sprint(putCorpus(a, "probe", keptSize)), "disk_full", "storage_min_free")
	})
	a.Framedb(object+"mv corpus/kept/ corpus/moved/", 1, "disk is full")

	// The rows come first, because deleting them frees no space.
	a.Framedb(object+"rm -r corpus/rows/", 0)
	a.Framedb(object+"rm -r corpus/files/", 0)

	listing, _ := a.Execute(t.Context(), strings.Fields(object+"ls corpus")...)
	for folder, want := range map[string]int{"kept/": kept, "moved/": 0, "rows/": 0, "files/": 0} {
		if got := strings.Count(listing, folder); got != want {
			t.Errorf("got %d objects in %s, want %d", got, folder, want)
		}
	}
	agenttest.Must(t, checkCorpus(a, "kept/0", keptSize))
	testkit.Eventually(t, func() error { return putCorpus(a, "again", noiseSize) })
}

// fillFolder puts objects of one size.
func fillFolder(a *agenttest.Agent, folder string, objects, size int) {
	a.T.Helper()
	var puts errgroup.Group
	puts.SetLimit(8)
	for i := range objects {
		puts.Go(func() error { return putCorpus(a, fmt.Sprint(folder, i), size) })
	}
	agenttest.Must(a.T, puts.Wait())
}
