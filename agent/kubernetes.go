package agent

import (
	"context"
	"errors"
	"path/filepath"
	"time"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

const (
	// secretTimeout limits reading a Secret. After a timeout, the agent starts with its cached
	// copy, if it has one.
	secretTimeout = 10 * time.Second
	// labelTimeout is how long startup waits for the node's label. With a longer wait, fewer
	// requests reach an agent that does not know its tag. With a shorter one, an agent that
	// cannot read the label is ready sooner.
	labelTimeout = 5 * time.Second
)

// clusterLayout returns the Kubernetes driver's settings for clusters.
func clusterLayout(c *config.Config) kubernetes.Layout {
	return kubernetes.Layout{
		Namespace: c.Namespace, ClusterDomain: c.ClusterDomain, SocketDir: c.SocketDir,
		RedisImage: c.RedisImage, ExporterImage: c.ExporterImage,
		PullPolicy: c.ImagePullPolicy, PullSecrets: c.ImagePullSecrets,
		StorageClass: c.BackupStorageClass, StorageSize: c.BackupStorageSize,
	}
}

// tidbLayout returns the Kubernetes driver's settings for persistent instances.
func tidbLayout(c *config.Config) kubernetes.TiDBLayout {
	return kubernetes.TiDBLayout{
		Namespace: c.StorageNamespace, ClusterDomain: c.ClusterDomain, Version: c.TiDBVersion, StorageClass: c.StorageClass,
		PullSecrets: c.ImagePullSecrets, Registry: c.TiDBRegistry,
	}
}

func (a *agent) openKubernetes(ctx context.Context) error {
	client, err := kubernetes.NewClient(a.cfg.Kubeconfig)
	if err != nil {
		return err
	}
	var former string
	if admin := a.acceptedPasswords().Admin; len(admin) > 1 {
		former = admin[1]
	}
	if a.sharesPassword() {
		ask := func(ctx context.Context, kept string) (password string, err error) {
			password, former, err = kubernetes.SharedPassword(ctx, client, a.cfg.Namespace, kept)
			return password, err
		}
		if err := sharePassword(ctx, a, ask); err != nil {
			return err
		}
	}
	dynamic, err := kubernetes.NewDynamicClient(a.cfg.Kubeconfig)
	if err != nil {
		return err
	}
	storage, err := kubernetes.NewTiDB(kubernetes.TiDBConfig{
		TiDBLayout: tidbLayout(&a.cfg), Client: client, Dynamic: dynamic, Password: a.password, Former: former, Logger: a.log,
		Fleet: podFleet{a},
	})
	if err != nil {
		return err
	}
	driver, err := kubernetes.New(kubernetes.Config{
		Layout: clusterLayout(&a.cfg), Client: client, Node: a.node, Password: a.password, Shared: a.sharesPassword(), Passwords: a.acceptedPasswords, TLS: a.redisTLS, Logger: a.log,
		Fleet: podFleet{a}, Records: a.dataRecord,
	})
	if err != nil {
		return err
	}
	a.driver, a.storage, a.kube = driver, storage, driver
	a.installation = newInstallation(a, client)
	a.lifecycle.started("driver of persistent instances", storage.Close)
	stopDriver := a.startLoop("socket directory", driver.Run)
	a.lifecycle.started("kubernetes driver", func(stop context.Context) error {
		return errors.Join(stopDriver(stop), driver.Close(stop))
	})
	return openPodDatabases(a)
}

// sharesPassword reports whether the password is in a Secret that the agents create, because no
// password_file is set. The file in the data directory is then a cache.
func (a *agent) sharesPassword() bool {
	return a.cfg.Driver == config.KubernetesDriver && a.cfg.PasswordFile == filepath.Join(a.cfg.DataDir, datadir.PasswordFile)
}

// sharePassword reads the deployment's password and caches it. The cache lets the agent
// start while the API server is down, and recreate a deleted Secret.
func sharePassword(ctx context.Context, a *agent, ask func(ctx context.Context, kept string) (string, error)) error {
	ctx, cancel := context.WithTimeout(ctx, secretTimeout)
	defer cancel()
	kept, keptErr := a.dir.StoredPassword(a.cfg.PasswordFile)
	password, err := ask(ctx, kept)
	if err == nil {
		password, err = datadir.ParsePassword("the Secret "+kubernetes.PasswordSecret, []byte(password))
	}
	if err != nil {
		if keptErr != nil || kept == "" {
			return wire.InField("password_file", errors.Join(err, keptErr))
		}
		a.log.Warn("cannot read the password Secret; using the cached password", "err", err)
		a.password = kept
		return nil
	}
	a.password = password
	return a.dir.Write(a.cfg.PasswordFile, password+"\n")
}

// followLabel copies the node's label into the store, now and on every change, and keeps the
// marks of the node's buckets. It passes the node's state on to followTraits. It marks the agent as ready before returning.
func followLabel(ctx context.Context, a *agent) error {
	defer a.registered.Store(true)
	if a.kube == nil {
		return nil
	}
	if len(a.cfg.NodeTags) > 0 {
		a.log.Warn("node_tag does not place pods on Kubernetes; set the node's label framedb instead", "node_tag", a.cfg.NodeTags)
	}
	labeled := make(chan struct{}, 1)
	a.lifecycle.started("node label", a.startLoop("node label", func(following context.Context) error {
		return a.kube.FollowNode(following, func(ctx context.Context, node kubernetes.NodeState) error {
			a.ownNode.set(node)
			if !node.Exists {
				return nil
			}

			err := setLabel(ctx, a, node.Tag())
			if err == nil {
				select {
				case labeled <- struct{}{}:
				default:
				}
			}

			a.kube.MarkNode(ctx, bucketsOnDisk(a.store.View(), a.node), a.buckets.Folders().MayHaveOnlyCopy() || a.hasMember())
			return err
		})
	}))
	select {
	case <-labeled:
	case <-time.After(labelTimeout):
		a.log.Warn("the node's label is not known yet; using the previous tags", "node", a.node)
	case <-ctx.Done():
	}
	return nil
}

// setLabel proposes the label unless the store already has it.
func setLabel(ctx context.Context, a *agent, tag wire.NodeTag) error {
	if now, ok := a.store.View().Node(a.node); ok && now.Label == tag {
		return nil
	}
	_, err := a.store.Propose(ctx, "", state.LabelNode{Name: a.node, Label: tag})
	if err == nil {
		a.log.Info("node tag updated from the node's label", "tag", tag)
	}
	return err
}

// nodes returns the API's access to Kubernetes nodes, or nil with another driver.
func (a *agent) nodes() control.Nodes {
	if a.kube == nil {
		return nil
	}
	return kubeNodes{a.kube}
}

// kubeNodes adapts the Kubernetes driver to control.Nodes.
type kubeNodes struct{ driver *kubernetes.Driver }

var _ control.Nodes = kubeNodes{}

func (k kubeNodes) Nodes(ctx context.Context) ([]control.KubeNode, error) {
	nodes, err := k.driver.Nodes(ctx)
	var all []control.KubeNode
	for _, n := range nodes {
		all = append(all, kubeNode(n))
	}
	return all, err
}

func (k kubeNodes) LabelNode(ctx context.Context, name wire.NodeName, tag wire.NodeTag) (control.KubeNode, error) {
	n, err := k.driver.LabelNode(ctx, name, tag)
	return kubeNode(n), err
}

func (k kubeNodes) PodsOn(ctx context.Context, name wire.NodeName) ([]control.KubePod, error) {
	pods, err := k.driver.PodsOn(ctx, name)
	var all []control.KubePod
	for _, p := range pods {
		all = append(all, control.KubePod(p))
	}
	return all, err
}

func kubeNode(n kubernetes.Node) control.KubeNode {
	return control.KubeNode{Name: n.Name, Tag: n.Tag(), Labels: n.Labels, Info: n.Info, Address: n.Address, Hostname: n.Hostname}
}

// podFleet implements kubernetes.Fleet. The drivers are built before the store, and call it only after that has opened.
type podFleet struct{ agent *agent }

func (f podFleet) NodesOf(tag wire.NodeTag) (names []wire.NodeName) {
	for _, n := range f.agent.store.View().NodesWithTag(tag) {
		if !n.Deleted {
			names = append(names, n.Name)
		}
	}
	return names
}

func (f podFleet) IsSingle(name wire.ClusterName) bool {
	c, found := f.agent.store.View().Cluster(name)
	return found && c.Replicas == 1
}

func (f podFleet) MustLeave(name wire.ClusterName, node wire.NodeName) bool {
	view := f.agent.store.View()
	c, found := view.Cluster(name)
	return found && placement.PodMustLeave(view, c, node)
}
