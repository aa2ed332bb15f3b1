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
	"github.com/framedb/framedb/internal/storage/backup"
	"github.com/framedb/framedb/internal/storage/buckets"
)

// versionsInterval is how long a finding about an S3 bucket's versions may outlast its remedy.
const versionsInterval = time.Minute

// versionCheck watches the versioning of S3 buckets.
type versionCheck struct {
	buckets *buckets.Service
	repos   map[wire.BackupTargetName]*backup.Repository
}

// watchVersions notices the stores and backup targets that keep what is deleted. It returns when ctx has ended.
func (v versionCheck) watchVersions(ctx context.Context) {
	for pause := time.Duration(0); retry.Sleep(ctx, pause); pause = retry.NextTick(versionsInterval) {
		v.buckets.WatchVersions(ctx)
		for _, repo := range v.repos {
			repo.WatchVersions(ctx)
		}
	}
}

func (v versionCheck) versionFindings() []wire.Finding {
	list := v.buckets.VersionFindings()
	for _, name := range slices.Sorted(maps.Keys(v.repos)) {
		if remedy := v.repos[name].VersionsRemedy(); remedy != "" {
			list = append(list, wire.Finding{Grade: wire.GradeWarning, Check: findings.Backups, Notice: true, Remedy: remedy,
				What: fmt.Sprintf("backup target %s keeps deleted objects as versions, so deleting backups frees no space", name)})
		}
	}
	return list
}
