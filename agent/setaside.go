package agent

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/text/shell"
)

// setAsideFindings names the data that the process driver has set aside, until an operator deletes it.
// It may be the only copy of writes that this node acknowledged while it was cut off.
func setAsideFindings(node wire.NodeName, dataDir string) (list []wire.Finding) {
	for _, kind := range []struct{ folder, what, remedy string }{
		{datadir.ProcessDir, "frames and objects of a cluster that went on without this node",
			"To read them, start a Redis of your own in the subfolder that has dump.rdb or appendonlydir."},
		{datadir.StorageDir, "the former database of a bucket",
			"To use it again, move it into the bucket's folder, name it database, and adopt the bucket."},
	} {
		parent := filepath.Join(dataDir, kind.folder)
		names, _ := fs.Glob(os.DirFS(parent), ".set-aside-*") // the pattern is valid

		for _, name := range names {
			dir := filepath.Join(parent, name)
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.FrameDBs, Notice: true, Node: node,
				What:    fmt.Sprintf("node %s has set aside %s: %s", node, kind.what, dir),
				Remedy:  kind.remedy + " Delete the directory when nobody needs it.",
				Command: shell.Join("du", "-ah", dir)})
		}
	}
	return list
}
