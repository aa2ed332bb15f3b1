package control

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// Specs is httpapi.Specs, which documents it.
type Specs interface {
	Versions() map[wire.NodeName]int
	Check(*wire.ClusterSpec) error
}

// nameChecker is the optional method of Specs.
type nameChecker interface {
	CheckName(context.Context, wire.ClusterName, *wire.ClusterSpec) error
}

// checkNames refuses the names that the driver cannot give to new clusters.
func (s *Service) checkNames(ctx context.Context, names []wire.ClusterName, spec *wire.ClusterSpec) error {
	checker, ok := s.cfg.Specs.(nameChecker)
	if !ok {
		return nil
	}

	for _, name := range names {
		if err := checker.CheckName(ctx, name, spec); err != nil {
			return err
		}
	}
	return nil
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
