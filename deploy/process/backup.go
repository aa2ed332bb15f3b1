package process

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/appendonly"
	"github.com/framedb/framedb/deploy/newest"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// The files with data in a member's directory.
const (
	backupName = "appendonlydir"
	// snapshotName is the file that a Redis without backup loads at its start, however old the file is.
	snapshotName = "dump.rdb"
)

// startRepaired starts a server, and first cuts a torn end off its backup. Until then, the tear
// itself records that the member should not be the master.
func (a *clusterApply) startRepaired(ctx context.Context, st launch) error {
	if st.kind == redisServer && a.spec.Backup {
		kept, err := appendonly.Repair(st.dir)
		if err != nil {
			return fmt.Errorf("cut the torn end of the backup in %s: %w", st.dir, err)
		}
		if kept != "" {
			a.log.Warn("cut the torn end of a member's backup", "cluster", a.c.name, "copy", kept)
		}
	}
	if err := st.awaitsRepair(time.Now()); err != nil && st.hasBackup() == a.spec.Backup {
		return err
	}

	return a.start(ctx, st.server, st.conf)
}

// dataFiles returns the files with data that a member has on disk.
func (m *member) dataFiles() (paths []string) {
	for _, name := range []string{snapshotName, backupName} {
		path := filepath.Join(m.dir, name)
		if _, err := os.Lstat(path); err == nil {
			paths = append(paths, path)
		}
	}
	return paths
}

// hasUnusedBackups reports whether a cluster without backup has files that deleteUnusedBackups may delete.
func (d *Driver) hasUnusedBackups(c *cluster) bool {
	return !c.spec.Backup && slices.ContainsFunc(c.members, func(m *member) bool {
		if len(m.dataFiles()) == 0 {
			return false
		}

		_, running, _, _ := d.find(m.redis(d)) // observeMember reports an error
		return running
	})
}

// deleteUnusedBackups deletes the files of the members that have the data in memory, and have stopped
// writing their backup. The files of any other member may be the only copy, or were placed there to be loaded.
func (a *clusterApply) deleteUnusedBackups(ctx context.Context) {
	for _, m := range a.c.members {
		paths := m.dataFiles()
		if len(paths) == 0 || a.spec.Backup {
			continue
		}

		seen, info := a.inspect(ctx, m)
		if seen.State < newest.Replica || newest.IsLoading(info) || redisinfo.Field(info, "aof_enabled") != "0" {
			continue
		}

		for _, path := range paths {
			if err := os.RemoveAll(path); err != nil {
				a.log.Warn("could not delete the files of a backup that is switched off", "member", m.id, "error", err)
			}
		}
	}
}

// scannedBackup is the copy in a member's files. A waiting member is asked for it in each round.
type scannedBackup struct {
	files      appendonly.State
	copy       deploy.Copy
	unreadable bool
}

// storedCopy returns the copy in the backup of a stopped member.
func (a *clusterApply) storedCopy(m *member, files appendonly.State) (deploy.Copy, error) {
	key := m.redis(a.Driver).conf()
	if last, ok := a.lock.backups[key]; ok && last.files == files && !files.Changed.IsZero() {
		return last.copy, nil
	}

	content, err := appendonly.Scan(m.dir, newest.Library)
	if err != nil {
		a.lock.backups[key] = scannedBackup{unreadable: true}
		return deploy.Copy{}, fmt.Errorf("read its backup: %w; %s", err, filesIn(m.dir).ReplaceBackup())
	}

	found := deploy.Copy{HasKeys: content.HasKeys, Stamp: newest.StampIn(content.Code)}
	a.lock.backups[key] = scannedBackup{files: files, copy: found}
	return found, nil
}

// inspect returns the state of a member's data, and the INFO of a Redis that has answered.
// A member whose backup cannot be read fails, so this Apply does not start it.
func (a *clusterApply) inspect(ctx context.Context, m *member) (seen newest.Member, info string) {
	s := m.redis(a.Driver)
	seen = newest.Member{ID: m.id, Addr: s.Endpoint, State: newest.Stopped}
	if a.spec.Backup {
		seen.Files = appendonly.Inspect(m.dir)
	}

	var err error
	if a.running[s.conf()] {
		info, seen.Copy, err = a.queryCopy(ctx, s)
		seen.State, seen.Runs = a.stateOf(info, err), true
		seen.Loading = seen.State == newest.Unknown && newest.IsLoading(info)
	} else if a.spec.Backup {
		if seen.Copy, err = a.storedCopy(m, seen.Files); err != nil {
			seen.State = newest.Absent
			a.fail(s, err)
		}
	}
	return seen, info
}

func (a *clusterApply) queryCopy(ctx context.Context, s server) (info string, found deploy.Copy, err error) {
	err = a.withConn(ctx, s.Endpoint, func(ctx context.Context, rdb *redis.Client) (err error) {
		info, err = rdb.Info(ctx, "persistence", "replication", "keyspace").Result()
		if err == nil && a.spec.Backup {
			found.HasKeys = redisinfo.HasKeys(info)
			found.Stamp, err = newest.Read(ctx, rdb)
		}
		return err
	})
	return info, found, err
}

// stateOf interprets the result of queryCopy.
func (a *clusterApply) stateOf(info string, err error) newest.State {
	switch {
	case err != nil:
		return newest.Unknown
	case redisinfo.Field(info, "role") == "master":
		return newest.Master
	case deploy.NeverSynced(info), a.spec.Backup && newest.HasOnlyBackup(info):
		return newest.Stopped
	}
	return newest.Replica
}
