package feature

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Gate returns the agents that may lack a level. It must be safe for concurrent use.
type Gate func(Level) []wire.NodeName

// Allows reports whether a level may be used.
func (g Gate) Allows(level Level) bool { return len(g(level)) == 0 }

// Require refuses the use of a level while an agent may lack it. what completes the sentence
// "every agent must support". The field of the request may be empty.
//
// Errors: ErrConflict, which names the agents.
func (g Gate) Require(level Level, field, what string) error {
	var names []string
	for _, name := range g(level) {
		names = append(names, string(name))
	}
	if len(names) == 0 {
		return nil
	}

	const refusal = "every agent must support %s: first upgrade, start or remove the agents on %s"
	err := wire.Errorf(wire.CodeConflict, refusal, what, strings.Join(names, ", "))
	if field == "" {
		return err
	}

	return wire.InField(field, err)
}

// ByLevel makes a Gate of the deprecated fields of a Config, each of which answers for one level.
// A level without a function is allowed.
func ByLevel(below map[Level]func() []wire.NodeName) Gate {
	return func(level Level) []wire.NodeName {
		if below[level] == nil {
			return nil
		}

		return below[level]()
	}
}
