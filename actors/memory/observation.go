package memory

import (
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/actors/memory/fullcopy"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// Observation is a snapshot of a cluster. Each failed query is recorded as an error, so
// that unknown is never mistaken for unhealthy.
type Observation struct {
	At time.Time
	// Err is set if the driver could not observe the cluster. Nothing else was queried then.
	Err       error
	Exists    bool
	FilesLost bool     // see deploy.Deployment
	Members   []Member // by ordinal

	skipped []string // see Member.lacksSetting
}

// Member is one member as the driver, its Redis and its Sentinel show it.
type Member struct {
	deploy.Member
	// Info is the state of its Redis; valid if InfoErr is nil.
	Info    Info
	InfoErr error
	// Says is the report of its Sentinel; valid if Says.Err is nil.
	Says sentinel.Report

	// marker is the result of queryMarker; valid if markerErr is nil. A cluster without TLS is not asked.
	marker    string
	markerErr error
	// stamp is valid if the member answers and stampErr is nil. A cluster without backup is not asked.
	stamp    deploy.Stamp
	stampErr error
	// lacksBackup says that the cluster has backup, but this member has no complete file yet.
	lacksBackup bool
}

// Info is the state that one Redis reports.
type Info struct {
	Origin Origin

	Role wire.Role
	// Follows is a replica's master.
	Follows wire.Endpoint
	// LinkUp is true while the replica is connected to that master.
	LinkUp bool
	// linkDownFor is how long ago the replica lost that connection. It is 0 while the link is up, and if
	// there never was one.
	linkDownFor time.Duration
	// firstOwnOffset is that of the first byte that a promoted member has not got from its former master.
	firstOwnOffset int64
	// Syncing is true during a full sync and while data is loading.
	Syncing bool
	// loading is true while Redis loads its own files.
	loading bool
	// Online is the number of replicas that a master lists as online. It lags slightly behind
	// the replicas' own view. Only these count for min-replicas-to-write and WAIT.
	Online int
	// awaitedCopies is the number of replicas that wait for a full copy from this member, or receive one.
	awaitedCopies int
	// sentToReplicas is the count of bytes, as Redis prints it.
	sentToReplicas string
	note           fullcopy.Note
	// Offset is the replication offset, or neverSynced.
	Offset int64

	Settings Settings
	// Unsaved names the INFO field that reports a failed write of the backup, or is empty.
	// Redis refuses writes after such a failure.
	Unsaved string
	backup  backupInfo
	// changes differs between two observations if the data has changed.
	changes int64
	// RefusedWrites counts the commands that this Redis answered with READONLY.
	RefusedWrites int64

	UsedMemory   int64 // bytes
	Clients      int64
	Keys         int64
	OpsPerSecond int64
}

// neverSynced is the offset that Redis reports for a replica that has never synced. A real
// offset is 0 or at least the length of one command.
const neverSynced = 1

// Settings are a member's settings that are changed while it runs.
type Settings struct {
	MaxMemory  int64 // bytes, 0 for no bound
	Policy     string
	AppendOnly bool
	// Priority is replica-priority; 0 keeps the member from becoming master.
	Priority int
	// RefusesStale is true if a replica refuses reads while it is not connected to its master.
	// Every member starts with this setting.
	RefusesStale bool
	// Others are all parameters that were read, as Redis reports them.
	Others wire.RedisSettings
}

func (m *Member) redis() wire.Endpoint {
	return wire.Endpoint{Host: m.Redis.Host, Port: m.Redis.Port}
}

func (m *Member) sentinel() wire.Endpoint {
	return wire.Endpoint{Host: m.Sentinel.Host, Port: m.Sentinel.Port}
}

func (m *Member) copy() deploy.Copy { return deploy.Copy{HasKeys: m.Info.Keys > 0, Stamp: m.stamp} }

// Answers reports whether the member's Redis answered.
func (m *Member) Answers() bool { return m.Redis.Running && m.InfoErr == nil }

// isLoading reports whether the member answers, but is still loading its files.
func (m *Member) isLoading() bool { return m.Answers() && m.Info.loading }

// reportsMaster reports whether m is not nil and reports the master role.
func (m *Member) reportsMaster() bool {
	return m != nil && m.Answers() && m.Info.Role == wire.RoleMaster
}

// follows reports whether the member answers as a replica of master.
func (m *Member) follows(master wire.Endpoint) bool {
	return m.Answers() && m.Info.Role == wire.RoleReplica && m.Info.Follows == master
}

// inSync reports whether the member has synced and is connected to master.
func (m *Member) inSync(master wire.Endpoint) bool {
	return m.follows(master) && m.Info.LinkUp && !m.Info.Syncing
}

// hasData reports whether the member answers and is either a master or a fully synced
// replica.
func (m *Member) hasData() bool {
	return m.reportsMaster() || m.Answers() && m.Info.LinkUp && !m.Info.Syncing
}

// wasInSync reports whether the member still holds a complete copy from master, which may
// be dead.
func (m *Member) wasInSync(master wire.Endpoint) bool {
	return m.follows(master) && !m.Info.Syncing && m.Info.Offset != neverSynced
}

// memberAt returns the member whose Redis is at the endpoint.
func (o *Observation) memberAt(e wire.Endpoint) *Member {
	i := slices.IndexFunc(o.Members, func(m Member) bool { return m.redis() == e && e.Port != 0 })
	if i < 0 {
		return nil
	}
	return &o.Members[i]
}

func (o *Observation) ordinal(n int) *Member {
	i := slices.IndexFunc(o.Members, func(m Member) bool { return m.Ordinal == n })
	if i < 0 {
		return nil
	}
	return &o.Members[i]
}

// reports returns the reports of the Sentinels that answered.
func (o *Observation) reports() []sentinel.Report {
	var all []sentinel.Report
	for _, m := range o.Members {
		if m.Sentinel.Running && m.Says.Err == nil {
			all = append(all, m.Says)
		}
	}
	return all
}

// newestReport returns the report with the newest config-epoch, nil if there is none.
func (o *Observation) newestReport() *sentinel.Report {
	var newest *sentinel.Report
	reports := o.reports()
	for i := range reports {
		if newest == nil || reports[i].Epoch > newest.Epoch {
			newest = &reports[i]
		}
	}
	return newest
}

// namedMaster returns the master that the newest config-epoch names.
func (o *Observation) namedMaster() (wire.Endpoint, bool) {
	if r := o.newestReport(); r != nil {
		return r.Master, true
	}
	return wire.Endpoint{}, false
}

// agreed returns the master that all answering Sentinels name. At least quorum Sentinels,
// or all that are running, must have answered, because an unreachable Sentinel may know a
// newer master.
func (o *Observation) agreed(quorum int) (wire.Endpoint, bool) {
	master, ok := o.namedMaster()
	reports := o.reports()
	if !ok || slices.ContainsFunc(reports, func(r sentinel.Report) bool { return r.Master != master }) {
		return wire.Endpoint{}, false
	}
	running := 0
	for _, m := range o.Members {
		if m.Sentinel.Running {
			running++
		}
	}
	return master, len(reports) >= quorum || len(reports) == running
}

// anySentinelUnreachable reports whether a Sentinel runs but did not answer.
func (o *Observation) anySentinelUnreachable() bool {
	return slices.ContainsFunc(o.Members, func(m Member) bool { return m.Sentinel.Running && m.Says.Err != nil })
}

// failingOver reports whether a Sentinel is in the middle of a failover.
func (o *Observation) failingOver() bool {
	return slices.ContainsFunc(o.reports(), func(r sentinel.Report) bool {
		return strings.Contains(r.Flags, "failover_in_progress")
	})
}

// sentinels are the endpoints of the Sentinels that run.
func (o *Observation) sentinels() []wire.Endpoint {
	var all []wire.Endpoint
	for i := range o.Members {
		if m := &o.Members[i]; m.Sentinel.Running {
			all = append(all, m.sentinel())
		}
	}
	return all
}
