package buckets

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestBucketCheckNamesDamageUntilItIsRepaired(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 2, "FRAMEDB_NODE_TAG=site")
	d.StartReady()
	other, home := d.Agents[0], d.Agents[1]
	other.Framedb("bucket create archive --node-tag site --each-node", 0)
	agenttest.Must(t, d.CatchUp())

	folder := t.TempDir()
	agenttest.Must(t, os.WriteFile(filepath.Join(folder, "a"), testkit.Noise("a", noiseSize), 0o600))
	put, cp := "object put archive-n2/dir/ "+folder, "object cp archive-n1/dir/ archive-n2/dir/"
	other.Framedb(put, 0)
	other.Framedb("object cp archive-n2/dir/ archive-n1/dir/", 0)
	other.Framedb("bucket check archive", 0, "archive-n1: 1 object intact", "archive-n2: 1 object intact")

	bodiesDir := filepath.Join(home.Dir, "bodies")
	body := buckettest.Bodies(t, bodiesDir)[0]
	buckettest.FlipBit(t, body)
	stray, orphan := filepath.Join(filepath.Dir(body), "stray"), filepath.Join(bodiesDir, "former.0123456789abcdef")
	agenttest.Must(t, errors.Join(
		os.WriteFile(stray, nil, 0o600), os.Mkdir(filepath.Join(bodiesDir, "lost+found"), 0o700),
		os.Mkdir(orphan, 0o700), os.WriteFile(filepath.Join(orphan, "file"), make([]byte, 1<<20), 0o600)))

	// Only the node that has the files can name the stray.
	other.Framedb("bucket check archive", 1, "archive-n1: 1 object intact", "archive-n2: damaged: dir/a", "stray: "+stray)
	other.Framedb("object stat archive-n2/dir/a", 1, "is damaged")

	home.Kill()
	other.Framedb("bucket check archive", 5, "archive-n1: 1 object intact", "archive-n2: the check is incomplete")
	home.StartReady()
	other.AwaitStatus(6, `object "dir/a" of bucket archive-n2 is damaged`, orphan+" on node n2 has 1.0 MiB")
	if status, _ := other.RunStatus(); strings.Count(status, "is damaged") != 1 || strings.Count(status, "belongs to no bucket") != 1 {
		t.Errorf("got %s, want the damage and the folder once each", status)
	}
	if !strings.Contains(home.Metrics(), `framedb_bucket_damaged_objects{bucket="archive-n2"} 1`) {
		t.Error("got no metric of the damaged object")
	}

	// Both commands skip what a listing shows with the right checksum.
	other.Framedb(cp, 0)
	other.Framedb("object stat archive-n2/dir/a", 0)
	testkit.Eventually(t, testkit.Holds(func() bool { return len(buckettest.Bodies(t, bodiesDir)) == 1 }))
	agenttest.Must(t, os.Remove(buckettest.Bodies(t, bodiesDir)[0]))
	other.Framedb("bucket check archive-n2", 1, "is missing on node n2")
	other.Framedb(put, 0)

	other.Framedb("bucket check archive-n2", 0, "1 object intact")
	testkit.Eventually(t, testkit.Holds(func() bool {
		status, _ := other.RunStatus()
		return strings.Contains(status, orphan) && !strings.Contains(status, "is damaged")
	}))
}
