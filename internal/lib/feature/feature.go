// Package feature names the versions of agents and of their data.
//
// Raft records the [Level] whose rules are in force, and state.View.FeatureLevel returns it. An agent
// tells its [Format] in the response to /readyz, so that clients and agents recognize an older one.
package feature

// Level says what an agent supports. Each level includes the lower ones. Agents gossip and store
// these numbers, so they never change.
type Level int

// Latest is the level of this agent. From level 5 on, which is data format 2, each level is a data format.
const Latest Level = 17

// Format is the data format of this version. Python's _transport/http.py has the same number.
const Format = int(Latest) - 3

// DataFormat returns the newest data format that an agent of a level knows.
// docs/operations/upgrading.md names versions by their format.
func DataFormat(level Level) int { return max(1, Format+int(level-Latest)) }
