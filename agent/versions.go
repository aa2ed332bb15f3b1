package agent

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/findings"
	"github.com/framedb/framedb/internal/retry"
)

// versionsInterval is how long a finding about an S3 bucket's versions may outlast its remedy.
const versionsInterval = time.Minute

// watchVersions notices the stores and backup targets that keep what is deleted. It returns when ctx has ended.
func (a *agent) watchVersions(ctx context.Context) {
	for pause := time.Duration(0); retry.Sleep(ctx, pause); pause = retry.NextTick(versionsInterval) {
		a.buckets.WatchVersions(ctx)
		for _, repo := range a.backups.repos {
			repo.WatchVersions(ctx)
		}
	}
}

func (a *agent) versionFindings() []wire.Finding {
	list := a.buckets.VersionFindings()
	for _, name := range slices.Sorted(maps.Keys(a.backups.repos)) {
		if remedy := a.backups.repos[name].VersionsRemedy(); remedy != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Backups, Notice: true, Remedy: remedy,
				What: fmt.Sprintf("backup target %s keeps deleted objects as versions, so deleting backups frees no space", name)})
		}
	}
	return list
}
