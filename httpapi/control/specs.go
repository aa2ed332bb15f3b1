package control

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// Specs reports which cluster specs the deployment supports. If it also has the method
// CheckName(context.Context, wire.ClusterName, *wire.ClusterSpec) error, it can refuse the name of a new cluster.
type Specs interface {
	// Check returns an error that names a field if the driver cannot deploy the spec.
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

// checkSupported refuses a spec that the driver cannot deploy.
func (s *Service) checkSupported(spec *wire.ClusterSpec) error {
	if s.cfg.Specs == nil {
		return nil
	}
	return s.cfg.Specs.Check(spec)
}
