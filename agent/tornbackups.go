package agent

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/framedb/framedb/agent/internal/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/replication/appendonly"
	"github.com/framedb/framedb/internal/text/shell"
)

// tornBackupFindings reports each repair of a member's append-only files, until its copy is deleted.
func (n *nodeHealth) tornBackupFindings() (list []wire.Finding) {
	root := n.dir.Join(datadir.ProcessDir)
	copies, _ := fs.Glob(os.DirFS(root), "[^.]*/*/"+appendonly.CopyPrefix+"*") // the pattern is valid

	for _, name := range copies {
		cluster, _, _ := strings.Cut(name, "/")
		path := filepath.Join(root, name)
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Frames, Notice: true, Node: n.node, Cluster: wire.ClusterName(cluster),
			What:    fmt.Sprintf("a backup of cluster %s on node %s had a torn end, as after a power cut, which was cut off; the former files are in %s", cluster, n.node, path),
			Remedy:  "Check whether the last writes before the outage are there. Then delete that copy on its node.",
			Command: shell.Join("rm", "-r", path)})
	}
	return list
}
