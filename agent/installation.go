package agent

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// installationTimeout limits one question to the API server about the installation's deployment.
	installationTimeout = 10 * time.Second
	// recordInterval is how soon a deleted record returns. A founder waits longer for the agents that it cannot reach.
	recordInterval = 30 * time.Second
)

// installation keeps the agents of a DaemonSet from founding a second deployment.
type installation struct {
	api     *kubernetes.Installation
	refusal atomic.Pointer[wire.Error] // of the last claim; nil if it was granted
}

// newInstallation returns nil for an agent that is standalone, or that runs outside a pod.
func newInstallation(a *agent, client kubernetes.Client) *installation {
	if len(a.cfg.Join) == 0 || a.cfg.Kubeconfig != "" {
		return nil
	}
	return &installation{api: &kubernetes.Installation{Client: client, Namespace: a.cfg.Namespace, Node: a.node}}
}

// claimFounding returns raftstore.Config.ClaimFounding.
func claimFounding(a *agent) func(context.Context, string, []wire.NodeName) error {
	if a.installation == nil {
		return nil
	}

	return func(ctx context.Context, dataID string, asked []wire.NodeName) error {
		ctx, cancel := context.WithTimeout(ctx, installationTimeout)
		defer cancel()

		err := a.installation.api.Claim(ctx, dataID, asked)
		a.installation.refusal.Store(wire.AsError(err))
		return err
	}
}

// hasClaimed is raftstore.Config.HasClaimed.
func (a *agent) hasClaimed(ctx context.Context, dataID string) bool {
	ctx, cancel := context.WithTimeout(ctx, installationTimeout)
	defer cancel()
	return a.installation != nil && a.installation.api.HasClaimed(ctx, dataID)
}

// recordDeployment tells the API server in the background when this agent belongs to a deployment.
// It needs no leader, because a deployment without one must not be replaced either.
func recordDeployment(_ context.Context, a *agent) error {
	if a.installation == nil {
		return nil
	}

	a.runLoop("record of the deployment", func(ctx context.Context) {
		for {
			backoff := retry.NewBackoff(time.Second, recordInterval)
			for !tryToRecordDeployment(ctx, a) && backoff.Sleep(ctx) {
			}
			if !retry.Sleep(ctx, recordInterval) {
				return
			}
		}
	})
	return nil
}

func tryToRecordDeployment(ctx context.Context, a *agent) bool {
	if a.store.Deployment() == "" {
		return false
	}

	ctx, cancel := context.WithTimeout(ctx, installationTimeout)
	defer cancel()

	err := a.installation.api.Record(ctx, a.store.DataID())
	if err != nil && !errors.Is(err, context.Canceled) {
		a.log.Info("the deployment is not recorded in Kubernetes yet; retrying", "err", err)
	}
	return err == nil
}

// addWhyNotFounding adds to the reason of a waiting agent why it founds no deployment itself.
func addWhyNotFounding(ctx context.Context, a *agent, reason string) string {
	if a.installation == nil || a.store.Deployment() != "" {
		return reason
	}

	ctx, cancel := context.WithTimeout(ctx, explainInterval)
	defer cancel()

	// Only the first agent by name makes claims, but each must name the way out.
	obstacle := wire.AsError(a.installation.api.CheckUnclaimed(ctx, a.store.DataID()))
	if refusal := a.installation.refusal.Load(); obstacle == nil && refusal != nil && refusal.Code != wire.CodeConflict {
		obstacle = refusal
	}
	if obstacle == nil {
		return reason
	}
	return strings.TrimSuffix(reason, ".") + ". It creates no deployment: " + obstacle.Message
}
