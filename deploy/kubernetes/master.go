package kubernetes

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// ServeMaster implements deploy.Driver. It moves masterLabel to the member's pod.
// The master Service selects that label, and the agent on the pod's node links the
// cluster's socket. If the last Observe saw the label in place, no request is sent.
func (d *Driver) ServeMaster(ctx context.Context, master wire.FrameDBID) (wire.Endpoint, error) {
	name, _, ok := master.SplitMember()
	if !ok {
		return wire.Endpoint{}, wire.InField("framedb_id", wire.Errorf(wire.CodeInvalidArgument, "%q is not the ID of a member", master))
	}
	unlock, err := d.lock(ctx, name)
	if err != nil {
		return wire.Endpoint{}, err
	}
	defer unlock()
	k := d.cacheOf(name)
	if err := d.labelMaster(ctx, k, master); err != nil {
		return wire.Endpoint{}, err
	}
	var at wire.Endpoint
	if k.applied != "" { // otherwise the Service may not exist yet
		at = d.cfg.master(name)
	}
	return at, d.dropStaleTag(ctx, name, k.tag)
}

// labelMaster removes the label from other pods first, so that the Service never
// selects two.
func (d *Driver) labelMaster(ctx context.Context, k *clusterCache, master wire.FrameDBID) error {
	for _, former := range k.labelled {
		if former != master {
			if err := d.label(ctx, former, masterLabel, ""); err != nil {
				return err
			}
		}
	}
	if !slices.Contains(k.labelled, master) {
		if err := d.label(ctx, master, masterLabel, isMaster); err != nil {
			return err
		}
	}
	k.labelled = []wire.FrameDBID{master}
	return nil
}

// labelledMaster returns the pods that have masterLabel.
func labelledMaster(pods []pod) (all []wire.FrameDBID) {
	for _, p := range pods {
		if p.labels[masterLabel] == isMaster {
			all = append(all, p.name)
		}
	}
	return all
}
