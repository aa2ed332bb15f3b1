package s3

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

// maxReported bounds the uploads that are reported for one cluster.
const maxReported = 3

// unfinished describes the parts of an upload.
type unfinished struct {
	id     uploadID
	bytes  int64
	newest time.Time
}

// Findings names the largest multipart uploads of a cluster that is short of memory, if all its
// uploads together take a twentieth of the limit. It returns none if the cluster does not answer.
func (h *Handler) Findings(ctx context.Context, cluster wire.ClusterName, limit int64) (list []wire.Finding) {
	hidden := h.cfg.Objects.Store(wire.FrameDBID(cluster)).Hidden()
	uploads, total := map[uploadID]unfinished{}, int64(0)
	err := eachObject(ctx, hidden, partPrefix, func(part *objects.Info) {
		id, _, _ := strings.Cut(strings.TrimPrefix(string(part.Key), partPrefix), "/")
		u := uploads[uploadID(id)]
		if part.Modified.After(u.newest) {
			u.newest = part.Modified
		}
		uploads[uploadID(id)], total = unfinished{uploadID(id), u.bytes + part.Size, u.newest}, total+part.Size
	})
	if err != nil || total < limit/20 {
		return nil
	}
	largest := slices.SortedFunc(maps.Values(uploads), func(a, b unfinished) int { return cmp.Or(cmp.Compare(b.bytes, a.bytes), cmp.Compare(a.id, b.id)) })
	for _, u := range largest[:min(len(largest), maxReported)] {
		record, err := hidden.Stat(ctx, u.id.recordKey())
		if err != nil {
			continue // it has just ended
		}
		key := record.User[metaKey]
		command := fmt.Sprintf("aws s3api abort-multipart-upload --bucket %s --key='%s' --upload-id %s", cluster, strings.ReplaceAll(key, "'", `'\''`), u.id)
		if h.cfg.URL != "" {
			command += " --endpoint-url " + h.cfg.URL
		}
		list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Memory, Cluster: cluster, Command: command,
			What: fmt.Sprintf("the unfinished S3 upload of %q takes %d MiB of cluster %s, which has %s; its last part arrived %s ago",
				key, (u.bytes+1<<19)>>20, cluster, findings.Count(len(uploads), "unfinished upload"), time.Since(u.newest).Round(time.Second)),
			Remedy: "Abort the upload if its client has ended. Otherwise its parts expire a day after it began."})
	}
	return list
}
