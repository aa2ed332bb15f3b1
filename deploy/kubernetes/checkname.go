package kubernetes

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/framedb/framedb/client/wire"
)

// checkNameTimeout keeps a request from hanging with the API server.
const checkNameTimeout = 30 * time.Second

// CheckName refuses the name of a new cluster if Kubernetes would refuse it, if a foreign object has
// it, or if an earlier cluster has left volumes under it. A running cluster that can be adopted passes.
//
// Errors: ErrInvalidArgument and ErrConflict with the Field name, ErrUnavailable, ctx.Err().
func (d *Driver) CheckName(ctx context.Context, name wire.ClusterName, spec *wire.ClusterSpec) error {
	if len(validation.IsDNS1035Label(serviceName(name))) > 0 {
		return invalid("name", "%q does not begin with a letter, as the names of its Services on Kubernetes must: choose another name", name)
	}

	limited, cancel := context.WithTimeout(ctx, checkNameTimeout)
	defer cancel()

	err := d.refuseTakenName(limited, name, spec)
	if errors.Is(err, context.DeadlineExceeded) && ctx.Err() == nil {
		return wire.Errorf(wire.CodeUnavailable, "check the name %s: Kubernetes' API server does not answer", name)
	}
	return err
}

func (d *Driver) refuseTakenName(ctx context.Context, name wire.ClusterName, spec *wire.ClusterSpec) error {
	existing, err := d.inventoryOf(ctx, name)
	if err != nil {
		return err
	}

	// Only the objects' names matter, and the rest of spec may not be validated yet.
	design := Design{Layout: d.cfg.Layout, Name: name, Spec: wire.ClusterSpec{EnableMetrics: spec.EnableMetrics}}
	if err := existing.refuseForeign(new(design.Objects())); err != nil {
		return err
	}
	if existing.hasMembers {
		return nil
	}
	return d.refuseLeftoverClaims(ctx, name)
}

// refuseLeftoverClaims leaves the decision to the user, because the claims may hold the only backup.
func (d *Driver) refuseLeftoverClaims(ctx context.Context, name wire.ClusterName) error {
	claims, err := d.claimsOf(ctx, name)
	if err != nil || len(claims) == 0 {
		return err
	}

	var names []string
	for _, ordinal := range slices.Sorted(maps.Keys(claims)) {
		names = append(names, claims[ordinal].Name)
	}
	return wire.InField("name", wire.Errorf(wire.CodeConflict,
		"an earlier cluster %s has left its backup volumes: choose another name, or delete them with kubectl -n %s delete pvc %s",
		name, d.cfg.Namespace, strings.Join(names, " ")))
}
