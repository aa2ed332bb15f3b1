package newest

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

// Tolerance is how many stamps a copy may lack without being older. A power cut or an ordinary
// failover can lose that many.
const Tolerance = 2

// eraLength is the range of the stamps of one era, which lasts for 272 years of writes. A new era
// begins when a loss is accepted, so that the copies that were given up cannot win afterwards.
const eraLength = 1 << 32

// Record is what Raft knows about a cluster's data. The zero Record describes a new cluster.
type Record struct {
	// Created is the cluster's create index. A stamp with another index counts as no stamp.
	Created uint64
	// Noted is a stamp that a majority has had, or the start of the present era.
	Noted uint64
	// LastMaster is empty until the cluster has had a master.
	LastMaster wire.FrameDBID
	// Forced is the member that an operator has chosen, until the cluster has a master.
	Forced wire.FrameDBID
}

// RecordOf returns the Record in a cluster's row.
func RecordOf(c *wire.Cluster) Record {
	return Record{Created: c.CreateIndex, Noted: c.Status.Stamp, LastMaster: c.Status.Master, Forced: c.Status.ForcedMaster}
}

// Records gives a driver the records of its clusters. It is nil in a driver without an agent.
type Records func(wire.ClusterName) Record

// Of returns a cluster's Record.
func (r Records) Of(name wire.ClusterName) Record {
	if r == nil {
		return Record{}
	}
	return r(name)
}

// EraStart returns the number after which the stamps of the present era begin.
func (r Record) EraStart() uint64 { return r.Noted - r.Noted%eraLength }

// NextEra returns the start of the next era.
func (r Record) NextEra() uint64 { return r.EraStart() + eraLength }

// ExpectsStamp reports whether the cluster's data is known to have a stamp of the present era.
func (r Record) ExpectsStamp() bool { return r.Noted > r.EraStart() }

// Number returns the number by which a stamp is compared, or 0 for data without a stamp of this
// cluster. All stamps of former eras are equal.
func (r Record) Number(s deploy.Stamp) uint64 {
	if s.Number == 0 || s.Created != r.Created {
		return 0
	}
	return max(s.Number, r.EraStart())
}

// IsOlder reports whether the data with one number provably lacks writes of the data with another.
// Data without a stamp is never older.
func IsOlder(number, than uint64) bool { return number != 0 && number+Tolerance < than }

// Lacks reports whether a copy is older than the data with a number, or is empty beside that data.
func (r Record) Lacks(c deploy.Copy, number uint64) bool {
	if r.Number(c.Stamp) == 0 && !c.HasKeys {
		return number > r.EraStart()
	}
	return IsOlder(r.Number(c.Stamp), number)
}
