package state

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// CheckSpecVersion returns an ErrConflict that names the registered agents which would
// drop a field of spec. versions holds each agent's wire.SpecVersion. Call it before a
// proposal, never in Apply.
func (v *View) CheckSpecVersion(spec *wire.ClusterSpec, versions map[wire.NodeName]int) error {
	required, field := spec.RequiredVersion()
	var older []string
	for _, n := range v.Nodes() {
		if versions[n.Name] < required {
			older = append(older, string(n.Name))
		}
	}
	if len(older) > 0 {
		return wire.InField(field, wire.Errorf(wire.CodeConflict,
			"every agent must support this field: first upgrade, start or remove the agents on %s", strings.Join(older, ", ")))
	}
	return nil
}
