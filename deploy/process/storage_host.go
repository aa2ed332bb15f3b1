package process

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// loopback is where the databases of buckets listen while Config.LoopbackBuckets says so.
const loopback = "127.0.0.1"

// hostOf returns the address at which a database should listen. Programs connect to an instance that
// is not a bucket, perhaps from other machines. Only agents connect to a bucket's.
func (d *Driver) hostOf(spec *wire.StorageSpec) string {
	if spec.Layout().IsBucket() && d.cfg.LoopbackBuckets != nil && d.cfg.LoopbackBuckets() {
		return loopback
	}
	return d.cfg.Host
}

// mustOpenUp reports whether a database is on loopback although other nodes need it. The opposite
// change can wait for the next start, which is a better time for an outage.
func (d *Driver) mustOpenUp(s *storage) bool {
	return d.cfg.LoopbackBuckets != nil && s.file.Host != d.cfg.Host && !d.cfg.LoopbackBuckets()
}

// moveTo ends a server that listens elsewhere than at host, and reports whether the address changes.
func (a *storageApply) moveTo(ctx context.Context, host string) (isMoved bool, err error) {
	former := a.s.file.Host
	if former == "" || former == host {
		return false, nil
	}

	a.log.Info("moving a database to another address", "framedb_id", a.s.id, "former", former, "host", host)
	return true, a.end(ctx, a.s.server(), restartGrace)
}
