package agent

import (
	"context"
	"errors"
	"os"
	"slices"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/atomicfile"
	"github.com/framedb/framedb/internal/lib/peerauth"
	"github.com/framedb/framedb/raftstore"
)

// openSecret loads the secret that the agents share. An agent that cannot get it has stored nothing when it fails.
func openSecret(ctx context.Context, a *agent) (err error) {
	if config.HasOwnSecretFile(&a.cfg) {
		if err := provideSecret(ctx, a); err != nil {
			return err
		}
	}

	if a.secret, err = config.ReadSecret(&a.cfg); err != nil {
		return wire.InField("secret_file", err)
	}

	// The file may have been copied a moment ago. A power cut would leave it empty, and the agent could not start again.
	if err := atomicfile.TrySyncDir(a.cfg.SecretFile); err != nil {
		a.log.Warn("the secret may not be on the disk yet", "err", err)
	}

	a.prover = peerauth.NewProver(a.secret)
	a.raftNetwork, err = peerauth.NewNetwork(a.secret)
	return err
}

// provideSecret writes the default file, where the agent can do that without cutting itself off from others.
func provideSecret(ctx context.Context, a *agent) error {
	if a.cfg.Driver == config.KubernetesDriver {
		client, err := kubernetes.NewClient(a.cfg.Kubeconfig)
		if err != nil {
			return err
		}
		return shareSecret(ctx, a, func(ctx context.Context, proposed string) (string, error) {
			return kubernetes.SharedSecret(ctx, client, a.cfg.Namespace, proposed)
		})
	}

	if _, err := os.Lstat(a.cfg.SecretFile); !errors.Is(err, os.ErrNotExist) || !config.IsStandalone(&a.cfg) {
		return nil
	}
	if hasOthers, err := storesOtherNodes(a); err != nil || hasOthers {
		return err
	}
	return a.dir.Write(a.cfg.SecretFile, peerauth.GenerateSecret())
}

// storesOtherNodes reports whether the data directory names a node besides its own.
func storesOtherNodes(a *agent) (bool, error) {
	stored, err := raftstore.ReadStored(a.dir.Join(datadir.RaftDir))
	switch {
	case errors.Is(err, wire.ErrNotFound):
		return false, nil
	case err != nil:
		return false, explainPersonalLog(a, err)
	}

	self, _, err := datadir.ChooseName(a.cfg.DataDir, a.cfg.NodeName)
	return slices.ContainsFunc(stored.View.Nodes(), func(n *wire.Node) bool { return n.Name != self }), err
}

// shareSecret copies the Kubernetes Secret into the default file. The copy lets the agent start while the
// API server is down, and recreate a deleted Secret.
func shareSecret(ctx context.Context, a *agent, ask func(ctx context.Context, proposed string) (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, secretTimeout)
	defer cancel()

	kept, keptErr := os.ReadFile(a.cfg.SecretFile)
	proposed := string(kept)
	if keptErr != nil {
		proposed = peerauth.GenerateSecret()
	}

	shared, err := ask(ctx, proposed)
	switch {
	case err != nil && keptErr != nil:
		return wire.InField("secret_file", err)
	case err != nil:
		a.log.Warn("cannot read the agents' Secret; using the copy in the data directory", "err", err)
		return nil
	}

	if _, err := peerauth.ParseSecret(shared); err != nil {
		return wire.InField("secret_file", wire.Errorf(wire.CodeInvalidArgument,
			"the Secret %s, key %s: %v", kubernetes.AgentSecret, kubernetes.AgentSecretKey, err))
	}
	if shared == string(kept) {
		return nil // a full disk must not stop the agent
	}
	return a.dir.Write(a.cfg.SecretFile, shared)
}
