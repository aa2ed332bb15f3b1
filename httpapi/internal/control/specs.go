package control

import (
	"github.com/framedb/framedb/client/wire"
)

// Specs is httpapi.Specs, which documents it.
type Specs interface {
	Versions() map[wire.NodeName]int
	Check(*wire.ClusterSpec) error
}

// checkSupported refuses a change that the driver cannot deploy, or that sets a field that
// an older agent would drop. requested holds only the fields that the caller set; result
// is the whole spec after the change.
func (s *Service) checkSupported(requested, result *wire.ClusterSpec) error {
	if s.cfg.Specs == nil {
		return nil
	}
	if err := s.cfg.Specs.Check(result); err != nil {
		return err
	}
	return s.cfg.Store.View().CheckSpecVersion(requested, s.cfg.Specs.Versions())
}

// RequireUpgraded refuses a field of data format 3 while a registered agent would drop it.
//
// Errors: ErrConflict, which names the field and the agents.
func (s *Service) RequireUpgraded(field string) error { return refuseForOlder(field, s.cfg.Older) }

// RequireFormat4 is like RequireUpgraded, for a field of data format 4.
func (s *Service) RequireFormat4(field string) error {
	return refuseForOlder(field, s.cfg.BelowFormat4)
}

// RequireFormat5 is like RequireUpgraded, for a field of data format 5.
func (s *Service) RequireFormat5(field string) error {
	return refuseForOlder(field, s.cfg.BelowFormat5)
}

func refuseForOlder(field string, list func() []wire.NodeName) error {
	if list == nil {
		return nil
	}
	older := list()
	if len(older) == 0 {
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeConflict,
		"the agents on %v do not support it, or are not running: upgrade them, and remove nodes that are gone", older))
}
