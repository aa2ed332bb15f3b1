// Package feature names the versions of agents and of their data.
//
// Raft records the [Level] whose rules are in force, and state.View.FeatureLevel returns it. An agent
// tells its [Format] in the response to /readyz, so that clients and agents recognize an older one.
package feature

// Level says what an agent supports. Each level includes the lower ones. Agents gossip and store
// these numbers, so they never change.
type Level int

// From Groups on, each level is a data format.
const (
	Memory       Level = 1  // wire.Node.Memory and wire.ClusterSpec.MaxMemoryDefault
	Subfolders   Level = 2  // wire.IngestDirectory.Subfolders
	Address      Level = 3  // wire.ClusterStatus.StableAddress
	FailoverUser Level = 4  // no field: the agent starts failovers as a Sentinel user of its own
	Groups       Level = 5  // data format 2: the commands and tables of recorded groups
	Video        Level = 6  // data format 3: cameras, recordings, runs and local sources
	Stages       Level = 7  // data format 4: stages, and further settings of cameras
	Fleet        Level = 8  // data format 5: placed sources and named data; the store records the level
	Buckets      Level = 9  // data format 6: buckets, and several addresses of an external database
	Links        Level = 10 // data format 7: links, the adoption of buckets, and further settings of jobs
	SQLite       Level = 11 // data format 8: buckets in SQLite
	Cloud        Level = 12 // data format 9: ephemeral, cordoned and deleted nodes
	Checkpoints  Level = 13 // data format 10: the checkpoints of jobs
	Tables       Level = 14 // data format 11: further options and sources of jobs
	Stamps       Level = 15 // data format 12: stamps in the data of clusters with backup
	Copies       Level = 16 // data format 13: instances with three copies, larger objects, and the ingestion of any file
	Secret       Level = 17 // data format 14: the agents' secret, and tokens in Raft
)

// Latest is the level of this agent.
const Latest = Secret

// Format is the data format of this version. Python's _transport/http.py has the same number.
const Format = 2 + int(Latest-Groups)

// DataFormat returns the newest data format that an agent of a level knows.
// docs/operations/upgrading.md names versions by their format.
func DataFormat(level Level) int { return max(1, Format+int(level-Latest)) }
