package control

import (
	"context"
	"errors"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// Nodes gives access to the nodes, labels and pods that Kubernetes keeps outside the
// store.
type Nodes interface {
	// Nodes lists all nodes by name, also those without an agent.
	Nodes(ctx context.Context) ([]KubeNode, error)
	// LabelNode sets a node's tag, or removes it if tag is empty. The node's agent copies the
	// change into the store.
	LabelNode(ctx context.Context, name wire.NodeName, tag wire.NodeTag) (KubeNode, error)
	// PodsOn lists the members on a node by name, with their addresses.
	PodsOn(ctx context.Context, name wire.NodeName) ([]KubePod, error)
}

// KubeNode is a Kubernetes node. Tag is derived from Labels.
type KubeNode struct {
	Name              wire.NodeName
	Tag               wire.NodeTag
	Labels, Info      map[string]string
	Address, Hostname string
}

// KubePod is a member's pod.
type KubePod struct {
	Name wire.FrameDBID
	IP   string
}

// Label sets a node's label in Kubernetes, if used, and in the store. The node's agent
// would eventually copy the label to the store, but the response and the client's next
// read must not be stale. For a node without an agent, row is zero.
func (s *Service) Label(c *gin.Context, node wire.NodeName, label wire.NodeTag) (row wire.Node, kube *KubeNode, err error) {
	if s.cfg.Nodes != nil {
		k, err := QueryKubernetes(c, func(ctx context.Context) (KubeNode, error) { return s.cfg.Nodes.LabelNode(ctx, node, label) })
		if err != nil {
			return row, nil, err
		}
		kube = &k
		if _, found := s.cfg.Store.View().Node(node); !found {
			return row, kube, nil
		}
	}
	row, _, err = Propose[wire.Node](s, c, state.LabelNode{Name: node, Label: label})
	return row, kube, err
}

// kubernetesTimeout limits a request to the Kubernetes API server.
const kubernetesTimeout = 10 * time.Second

// QueryKubernetes calls ask and reports a timeout as unavailability of the API server.
func QueryKubernetes[T any](c *gin.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(c.Request.Context(), kubernetesTimeout)
	defer cancel()
	got, err := ask(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = wire.Errorf(wire.CodeUnavailable, "Kubernetes' API server does not answer")
	}
	return got, err
}
