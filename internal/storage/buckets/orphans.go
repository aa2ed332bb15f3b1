package buckets

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
)

// remeasureAfter is how long the size of an orphan is reused. It may have a million files.
const remeasureAfter = time.Hour

// orphan is a folder of bodies without a bucket, as after a bucket was removed while its node was
// down, or the Raft log was lost. It is never deleted: the agent may have been started with the wrong data directory.
type orphan struct {
	path     string
	bytes    int64
	measured time.Time
}

// findOrphans takes the sizes that are still fresh from before.
func (s *Service) findOrphans(ctx context.Context, before []orphan) (orphans []orphan) {
	// The folders are listed first, because a bucket is known before its folder is created.
	folders, _ := os.ReadDir(s.cfg.Dir) // a node without buckets has no such directory
	view := s.cfg.View()

	for _, folder := range folders {
		id, isBucket := bucketOfFolder(folder.Name())
		if !isBucket || folder.Type().IsRegular() {
			continue
		}

		path := filepath.Join(s.cfg.Dir, folder.Name())
		if p, found := view.Persistent(id); found && s.Dir(p) != nil && s.Dir(p).path == path {
			continue
		}

		i := slices.IndexFunc(before, func(o orphan) bool { return o.path == path && time.Since(o.measured) < remeasureAfter })
		if i >= 0 {
			orphans = append(orphans, before[i])
		} else if _, err := os.Stat(path); err == nil { // otherwise its bucket has just been removed
			orphans = append(orphans, orphan{path: path, bytes: bytesBelow(ctx, path), measured: time.Now()})
		}
	}
	return orphans
}

// bucketOfFolder reads a name of the form ID.IDENTITY. Others, such as lost+found, are not ours.
func bucketOfFolder(name string) (id wire.FrameDBID, ok bool) {
	identity := strings.TrimPrefix(filepath.Ext(name), ".")
	id = wire.FrameDBID(strings.TrimSuffix(name, "."+identity))

	return id, len(identity) == 16 && strings.Trim(identity, "0123456789abcdef") == "" && id.Validate() == nil
}

// bytesBelow adds up the files that it can see.
func bytesBelow(ctx context.Context, folder string) (bytes int64) {
	fs.WalkDir(os.DirFS(folder), ".", func(_ string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return ctx.Err()
	})
	return bytes
}

func (o orphan) finding(node wire.NodeName) wire.Finding {
	return wire.Finding{Grade: wire.GradeWarning, Notice: true, Check: findings.Disk, Node: node,
		What: fmt.Sprintf("the folder %s on node %s has %.1f MiB, and belongs to no bucket", o.path, node, float64(o.bytes)/(1<<20)),
		Remedy: "Its bucket was removed while the node was down, or the Raft log was lost. Unless you are sure that nobody needs its objects, " +
			"keep the folder, and the bucket's database below storage/ in the data directory.",
		Command: "framedb bucket list"}
}
