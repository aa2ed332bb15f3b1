package httpapi

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// The request bodies of the /nodes routes. getFramedbNodes takes a seedTag instead.
type (
	seedNode struct {
		Node wire.NodeName `json:"nodeName"`
	}

	seedLabel struct {
		Node  wire.NodeName `json:"nodeName"`
		Label wire.NodeTag  `json:"framedbName"`
	}
)

// nodeInfo describes a node. The fields up to Name come from the first FrameDB, which took
// them from Kubernetes; the rest are extensions.
type nodeInfo struct {
	Labels   map[string]string `json:"labels"`
	Info     map[string]string `json:"node_info"`
	Address  string            `json:"ipv4Address"`
	Hostname string            `json:"hostname"`
	Name     wire.NodeName     `json:"name"`

	NodeTags []wire.NodeTag `json:"nodeTags"`
	Alive    bool           `json:"alive"`
}

// nodeLabel is the Kubernetes label for a node's tag. An unlabeled node reports its first
// configured tag under this name.
const nodeLabel = "framedb"

func (s *Server) nodeInfoOf(n *wire.Node) nodeInfo {
	host, _, err := net.SplitHostPort(n.Address)
	if err != nil {
		host = n.Address
	}
	info := nodeInfo{
		Labels:  map[string]string{},
		Info:    map[string]string{"agentVersion": n.Version, "driver": n.Driver},
		Address: host, Hostname: string(n.Name), Name: n.Name,
		NodeTags: n.AllTags(), Alive: s.alive(n.Name),
	}
	switch {
	case n.Label != "":
		info.Labels[nodeLabel] = string(n.Label)
	case len(n.Tags) > 0:
		info.Labels[nodeLabel] = string(n.Tags[0])
	}
	return info
}

// kubeInfo merges a Kubernetes node with its agent's registration.
func (s *Server) kubeInfo(v *state.View, k KubeNode) nodeInfo {
	info := nodeInfo{Labels: map[string]string{}, Info: map[string]string{}, NodeTags: []wire.NodeTag{}}
	if n, ok := v.Node(k.Name); ok {
		info = s.nodeInfoOf(n)
	} else if k.Tag != "" {
		info.NodeTags = append(info.NodeTags, k.Tag)
	}
	delete(info.Labels, nodeLabel)
	maps.Copy(info.Labels, k.Labels)
	maps.Copy(info.Info, k.Info)
	info.Name, info.Hostname, info.Address = k.Name, cmp.Or(k.Hostname, string(k.Name)), cmp.Or(k.Address, info.Address)
	return info
}

func (s *Server) seedGetNodes(c *gin.Context) (reply, error) {
	v := s.cfg.Store.View()
	list := []nodeInfo{}
	if s.cfg.Nodes == nil {
		for _, n := range v.Nodes() {
			list = append(list, s.nodeInfoOf(n))
		}
		return ok(list)
	}
	nodes, err := askKubernetes(c, s.cfg.Nodes.Nodes)
	for _, n := range nodes {
		list = append(list, s.kubeInfo(v, n))
	}
	return reply{body: list}, err
}

func (s *Server) seedLabelNode(c *gin.Context, in *seedLabel) (reply, error) {
	if err := firstError(check("nodeName", in.Node), check("framedbName", in.Label)); err != nil {
		return reply{}, err
	}
	return s.seedSetLabel(c, in.Node, in.Label)
}

func (s *Server) seedUnlabelNode(c *gin.Context, in *seedNode) (reply, error) {
	if err := check("nodeName", in.Node); err != nil {
		return reply{}, err
	}
	return s.seedSetLabel(c, in.Node, "")
}

func (s *Server) seedSetLabel(c *gin.Context, node wire.NodeName, label wire.NodeTag) (reply, error) {
	row, kube, err := s.label(c, node, label)
	switch {
	case err != nil:
		return reply{}, err
	case kube != nil:
		return ok(s.kubeInfo(s.cfg.Store.View(), *kube))
	}
	return ok(s.nodeInfoOf(&row))
}

// label sets a node's label in Kubernetes, if used, and in the store. The node's agent
// would eventually copy the label to the store, but the response and the client's next
// read must not be stale. For a node without an agent, row is zero.
func (s *Server) label(c *gin.Context, node wire.NodeName, label wire.NodeTag) (row wire.Node, kube *KubeNode, err error) {
	if s.cfg.Nodes != nil {
		k, err := askKubernetes(c, func(ctx context.Context) (KubeNode, error) { return s.cfg.Nodes.LabelNode(ctx, node, label) })
		if err != nil {
			return row, nil, err
		}
		kube = &k
		if _, found := s.cfg.Store.View().Node(node); !found {
			return row, kube, nil
		}
	}
	row, _, err = propose[wire.Node](s, c, state.LabelNode{Name: node, Label: label})
	return row, kube, err
}

// kubernetesTimeout limits a request to the Kubernetes API server.
const kubernetesTimeout = 10 * time.Second

// askKubernetes calls ask and reports a timeout as unavailability of the API server.
func askKubernetes[T any](c *gin.Context, ask func(context.Context) (T, error)) (T, error) {
	ctx, cancel := context.WithTimeout(c.Request.Context(), kubernetesTimeout)
	defer cancel()
	got, err := ask(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = wire.Errorf(wire.CodeUnavailable, "Kubernetes' API server does not answer")
	}
	return got, err
}

type podInfo struct {
	Name wire.FrameDBID `json:"pod_name"`
	IP   string         `json:"ip"`
}

func (s *Server) seedGetPods(c *gin.Context, in *seedNode) (reply, error) {
	if err := check("nodeName", in.Node); err != nil {
		return reply{}, err
	}
	v, list := s.cfg.Store.View(), []podInfo{}
	if s.cfg.Nodes != nil {
		pods, err := askKubernetes(c, func(ctx context.Context) ([]KubePod, error) { return s.cfg.Nodes.PodsOn(ctx, in.Node) })
		for _, p := range pods {
			list = append(list, podInfo(p))
		}
		return reply{body: list}, err
	}
	if _, found := v.Node(in.Node); !found {
		return reply{}, wire.InField("nodeName", wire.Errorf(wire.CodeNotFound, "node %q is unknown", in.Node))
	}
	for _, i := range v.Instances() {
		if i.Node == in.Node {
			list = append(list, podInfo{i.ID, i.Host})
		}
	}
	return ok(list)
}

// serviceInfo is one cluster as getFramedbNodes lists it.
type serviceInfo struct {
	Cluster      wire.ClusterName `json:"clusterName"`
	Name         string           `json:"svcName"`
	IP           string           `json:"svcIp"`
	SentinelPort int              `json:"sentinelPort"`
	MasterPort   int              `json:"masterPort"`
}

func (s *Server) seedGetFramedbNodes(_ *gin.Context, in *seedTag) (reply, error) {
	v := s.cfg.Store.View()
	if err := checkTag(v, in.NodeTag); err != nil {
		return reply{}, err
	}
	list := []serviceInfo{}
	for _, c := range v.ClustersOnTag(in.NodeTag) {
		e := wire.NodeEntryOf(wire.Mapping{Cluster: c.Name}, rowsOf(v.InstancesOf(c.Name)), s.cfg.Namespace)
		list = append(list, serviceInfo{c.Name, e.ServiceName, e.ServiceIP, e.SentinelPort, e.RedisPort})
	}
	return ok(list)
}

func (s *Server) v1ListNodes(*gin.Context) (look, error) {
	return func(v *state.View) (any, error) { return rowsIn(v.Nodes()), nil }, nil
}

func (s *Server) v1LabelNode(c *gin.Context, in *wire.NodeLabel) (reply, error) {
	name, err := pathName[wire.NodeName](c, "name")
	if err := firstError(err, checkOptional("label", in.Label)); err != nil {
		return reply{}, err
	}
	row, kube, err := s.label(c, name, in.Label)
	if err == nil && kube != nil && row.Name == "" {
		row = wire.Node{Name: kube.Name, Tags: []wire.NodeTag{}, Label: kube.Tag}
	}
	return reply{body: row}, err
}
