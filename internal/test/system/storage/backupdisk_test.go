package storage

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// fillUpTo leaves some bytes of a directory's disk free, and returns the file that has the others.
func fillUpTo(t *testing.T, dir string, free int64) string {
	var disk unix.Statfs_t
	agenttest.Must(t, unix.Statfs(dir, &disk))

	file, err := os.Create(filepath.Join(dir, "filler"))
	agenttest.Must(t, err)
	defer file.Close()

	agenttest.Must(t, unix.Fallocate(int(file.Fd()), 0, 0, int64(disk.Bavail)*disk.Bsize-free))
	return file.Name()
}

func TestBackupToADiskSurvivesAFullDiskAKillAndAPowerCut(t *testing.T) {
	t.Parallel()
	holder := agenttest.New(t) // it never starts, and only has the disk
	disk, target := holder.MountDisk(), holder.Dir

	a := agenttest.Start(t, agenttest.WithoutMariaDB,
		"FRAMEDB_CONFIG="+agenttest.File(t, "backup_targets: [{name: disk, directory: "+target+"}]"))
	files := t.TempDir()
	for i := range 1000 {
		agenttest.Must(t, os.WriteFile(filepath.Join(files, fmt.Sprint(i)), []byte(fmt.Sprint("result ", i)), 0o600))
	}
	agenttest.Must(t, os.WriteFile(filepath.Join(files, "large"), testkit.Noise("large", 300_000), 0o600))
	a.Framedb("bucket create corpus", 0)
	a.Framedb("object put corpus/results/paid/ "+files, 0)

	a.FollowOutput("backup create corpus", 5, "framedb backup init")
	a.AwaitStatus(0, "bucket corpus has 1000 or more results and no backup", "--backup-target disk")

	filler := fillUpTo(t, target, 1<<20)
	a.Framedb("backup create corpus --name first", 1, "is full")
	a.AwaitStatus(0, "MiB left in "+target)
	agenttest.Must(t, agenttest.ContainsAll(a.Metrics(), `framedb_other_disk_free_bytes{path="`+target+`"}`))
	agenttest.Must(t, os.Remove(filler))

	// The agent dies as soon as it has written something, if the backup has not ended by then.
	interrupted := a.Command(t.Context(), agenttest.Binary(), "backup", "create", "corpus", "--name", "killed", "--timeout", "1m")
	agenttest.Must(t, interrupted.Start())
	testkit.Until(t, "a piece is written", testkit.Holds(func() bool {
		pieces, _ := filepath.Glob(filepath.Join(target, "framedb-backups", "corpus", "data", "*", "*"))
		return len(pieces) > 0
	}))
	a.Kill()
	_ = interrupted.Process.Kill()
	_ = interrupted.Wait()

	a.StartReady()
	a.AwaitOutput("bucket list", 0, "ready")
	a.AwaitOutput("backup create corpus --name first", 0)
	disk.CutPower()

	a.Framedb("bucket create restored", 0)
	a.Framedb("backup restore corpus first --to restored", 0, "1001 objects restored")
	got := filepath.Join(t.TempDir(), "got")
	a.Framedb("object get restored/results/paid/ "+got, 0)
	if out, err := a.Command(t.Context(), "diff", "-r", files, got).CombinedOutput(); err != nil {
		t.Errorf("got the differences\n%s\nand %v, want none", out, err)
	}

	testkit.Until(t, "only the bucket without a backup has a notice", testkit.Holds(func() bool {
		status, _ := a.RunStatus()
		return strings.Contains(status, "bucket restored has 1000") && !strings.Contains(status, "bucket corpus has")
	}))
}

func TestNewBucketIsRefusedWhileItsDiskIsAway(t *testing.T) {
	t.Parallel()
	bodies := filepath.Join(t.TempDir(), "bodies")
	a := agenttest.Start(t, agenttest.WithoutMariaDB, "FRAMEDB_BODIES_DIR="+bodies)
	a.Framedb("bucket create corpus", 0)
	a.MustStop()

	agenttest.Must(t, os.Rename(bodies, bodies+".away"))
	a.StartReady()
	a.Framedb("bucket create other", 4, "probably not mounted")
	a.Framedb("bucket link other/files/ "+t.TempDir(), 4, "probably not mounted")
	a.MustStop()

	agenttest.Must(t, os.WriteFile(filepath.Join(a.Dir, "data-format"), []byte("99\n"), 0o600))
	agenttest.Must(t, agenttest.ContainsAll(a.RunFailing(), "has data format 99"))
}
