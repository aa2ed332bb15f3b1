// Package feature names the versions of agents and of their data.
//
// Raft records the [Level] whose rules are in force, and state.View.FeatureLevel returns it. An agent
// tells its [Format] in the response to /readyz, so that clients and agents recognize an older one.
//
// Agents of format 14 never run beside older ones, and the clients refuse an older agent, so a new command or field
// needs no gate. Apply may follow new rules from the entry on that records their level. A later format whose agents
// upgrade one by one must record its level only when all agents have it.
package feature

// Level says what an agent supports. Each level includes the lower ones. Agents gossip and store
// these numbers, so they never change.
type Level int

// Latest is the level of this agent. From level 5 on, which is data format 2, each level is a data format.
const Latest Level = 17

// Format is the data format of this version. Python's _transport/http.py has the same number.
// Each format has added to the previous one:
//
//	 1  clusters, persistent instances, mappings and ingestions
//	 2  consumer groups
//	 3  cameras, recordings and clusters across nodes
//	 4  stages
//	 5  placed sources
//	 6  buckets and jobs
//	 7  links, and one folder for each bucket
//	 8  SQLite, and packs in backups
//	 9  ephemeral nodes
//	10  checkpoints of jobs
//	11  checkpoints of rows and frames
//	12  stamps in clusters with backup
//	13  three copies
//	14  the agents' secret, tokens by command, and a column for watching in each bucket's database
//
// They begin with the commits 07d2eef, 0d24a5a, 6dca8d0, 18f96475, 75c1eda4, d4854f18, 452d67a0, 775e2b45, 6c758f9a,
// 9d7f697a, 049e0567, 693ee53c, 260ddca9 and 0a341f6e.
const Format = int(Latest) - 3

// DataFormat returns the newest data format that an agent of a level knows.
// docs/operations/upgrading.md names versions by their format.
func DataFormat(level Level) int { return max(1, Format+int(level-Latest)) }
