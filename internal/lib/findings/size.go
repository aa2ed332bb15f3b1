package findings

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// DoubleSize returns the command that doubles the size of a persistent instance.
func DoubleSize(p *wire.PersistentInstance) string {
	if p.Bodies != nil && p.Bodies.Size != "" {
		return fmt.Sprintf("framedb bucket update %s --size %s", p.ID, doubled(p.Bodies.Size))
	}
	return DoubleVolumes(p)
}

// DoubleVolumes returns the command that doubles the volumes of an instance on TiKV. Those of a bucket
// are not its size.
func DoubleVolumes(p *wire.PersistentInstance) string {
	return fmt.Sprintf("framedb storage update %s --size %s", p.ID, doubled(p.StorageSize))
}

func doubled(size string) string {
	unit := strings.TrimLeft(size, "0123456789")
	n, _ := strconv.ParseUint(strings.TrimSuffix(size, unit), 10, 63) // the size has been validated
	return fmt.Sprintf("%d%s", 2*n, unit)
}

// Answers reports whether a persistent instance takes puts, and so can fill up. A degraded one
// does if it only lacks some of its servers.
func Answers(p *wire.PersistentInstance) bool {
	return p.Status.Phase == wire.PhaseReady || p.Status.Phase == wire.PhaseDegraded && p.Status.Ready.TiDB > 0
}

// NeverFreesSpace reports whether an instance is a tidb-server with its embedded store, which keeps
// the bytes of deleted objects forever. No other TiDB of ours is ready without PD and TiKV.
func NeverFreesSpace(p *wire.PersistentInstance) bool {
	return p.External == nil && p.Status.Engine == wire.EngineTiDB && p.Status.Ready.PD+p.Status.Ready.TiKV == 0
}
