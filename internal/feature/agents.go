package feature

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// Member is an agent that gossip has seen.
type Member struct {
	Name  wire.NodeName
	Level Level
	Alive bool
}

// Agents is what one agent knows about all agents.
type Agents struct {
	Self     wire.NodeName // has the level Latest
	Members  []Member
	Nodes    []*wire.Node // the registered agents
	Recorded Level        // the level that the store has recorded for all agents, or 0
}

// Scope selects the agents that must support a level. Scopes can be combined with |.
type Scope int

const (
	// Registered agents count even while they are down, because they apply the log on their return.
	Registered Scope = 1 << iota
	// Running agents count even before they have registered, because they already serve programs.
	Running
)

// Below returns the agents in a scope that may lack a level. The level may be used if there are none.
func (a Agents) Below(level Level, scope Scope) (names []wire.NodeName) {
	if scope&Registered != 0 {
		members := make(map[wire.NodeName]Member, len(a.Members))
		for _, m := range a.Members {
			members[m.Name] = m
		}

		for _, node := range a.Nodes {
			if !a.supports(node, members[node.Name], level) {
				names = append(names, node.Name)
			}
		}
	}

	if scope&Running != 0 {
		for _, m := range a.Members {
			if m.Alive && m.Level < level && !slices.Contains(names, m.Name) {
				names = append(names, m.Name)
			}
		}
	}

	return names
}

// supports reports whether a registered agent is known to have a level. One that gossip has not seen
// has the zero Member, and may have any version.
func (a Agents) supports(node *wire.Node, member Member, level Level) bool {
	switch {
	case node.Name == a.Self || member.Level >= level:
		return true
	case level == Memory:
		return node.Memory != 0 // only an agent of that level registers it
	case level == Subfolders:
		return false // only gossip counts for the two lowest levels, not the record
	}

	// All agents once had the recorded level, so one that is down does not count as old.
	return a.Recorded >= level && !member.Alive
}
