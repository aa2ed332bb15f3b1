package configapi

import (
	"cmp"
	"context"
	"maps"
	"net"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// The request bodies of the /nodes routes.
type (
	tagRequest struct {
		NodeTag wire.NodeTag `json:"nodeTag"`
	}

	nodeRequest struct {
		Node wire.NodeName `json:"nodeName"`
	}

	labelRequest struct {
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

func (s *Compat) nodeInfoOf(n *wire.Node) nodeInfo {
	host, _, err := net.SplitHostPort(n.Address)
	if err != nil {
		host = n.Address
	}
	info := nodeInfo{
		Labels:  map[string]string{},
		Info:    map[string]string{"agentVersion": n.Version, "driver": n.Driver},
		Address: host, Hostname: string(n.Name), Name: n.Name,
		NodeTags: n.AllTags(), Alive: s.cfg.Control.Alive(n.Name),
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
func (s *Compat) kubeInfo(v *state.View, k control.KubeNode) nodeInfo {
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

func (s *Compat) GetNodes(c *gin.Context) (web.Reply, error) {
	v := s.cfg.Store.View()
	list := []nodeInfo{}
	if s.cfg.Nodes == nil {
		for _, n := range v.Nodes() {
			list = append(list, s.nodeInfoOf(n))
		}
		return web.OK(list)
	}
	nodes, err := control.QueryKubernetes(c, s.cfg.Nodes.Nodes)
	for _, n := range nodes {
		list = append(list, s.kubeInfo(v, n))
	}
	return web.Reply{Body: list}, err
}

func (s *Compat) LabelNode(c *gin.Context, in *labelRequest) (web.Reply, error) {
	if err := web.FirstError(web.Check("nodeName", in.Node), web.Check("framedbName", in.Label)); err != nil {
		return web.Reply{}, err
	}
	return s.setLabel(c, in.Node, in.Label)
}

func (s *Compat) UnlabelNode(c *gin.Context, in *nodeRequest) (web.Reply, error) {
	if err := web.Check("nodeName", in.Node); err != nil {
		return web.Reply{}, err
	}
	return s.setLabel(c, in.Node, "")
}

func (s *Compat) setLabel(c *gin.Context, node wire.NodeName, label wire.NodeTag) (web.Reply, error) {
	row, kube, err := s.cfg.Control.Label(c, node, label)
	switch {
	case err != nil:
		return web.Reply{}, err
	case kube != nil:
		return web.OK(s.kubeInfo(s.cfg.Store.View(), *kube))
	}
	return web.OK(s.nodeInfoOf(&row))
}

type podInfo struct {
	Name wire.FrameDBID `json:"pod_name"`
	IP   string         `json:"ip"`
}

func (s *Compat) GetPods(c *gin.Context, in *nodeRequest) (web.Reply, error) {
	if err := web.Check("nodeName", in.Node); err != nil {
		return web.Reply{}, err
	}
	v, list := s.cfg.Store.View(), []podInfo{}
	if s.cfg.Nodes != nil {
		pods, err := control.QueryKubernetes(c, func(ctx context.Context) ([]control.KubePod, error) { return s.cfg.Nodes.PodsOn(ctx, in.Node) })
		for _, p := range pods {
			list = append(list, podInfo(p))
		}
		return web.Reply{Body: list}, err
	}
	if _, found := v.Node(in.Node); !found {
		return web.Reply{}, wire.InField("nodeName", wire.Errorf(wire.CodeNotFound, "node %q is unknown", in.Node))
	}
	for _, i := range v.Instances() {
		if i.Node == in.Node {
			list = append(list, podInfo{i.ID, i.Host})
		}
	}
	return web.OK(list)
}

// serviceInfo is one cluster as getFramedbNodes lists it.
type serviceInfo struct {
	Cluster      wire.ClusterName `json:"clusterName"`
	Name         string           `json:"svcName"`
	IP           string           `json:"svcIp"`
	SentinelPort int              `json:"sentinelPort"`
	MasterPort   int              `json:"masterPort"`
}

func (s *Compat) GetFramedbNodes(_ *gin.Context, in *tagRequest) (web.Reply, error) {
	v := s.cfg.Store.View()
	if err := control.CheckTag(v, in.NodeTag); err != nil {
		return web.Reply{}, err
	}
	list := []serviceInfo{}
	for _, c := range v.ClustersOnTag(in.NodeTag) {
		e := wire.NodeEntryOf(wire.Mapping{Cluster: c.Name}, web.RowsOf(v.InstancesOf(c.Name)), s.cfg.Namespace)
		list = append(list, serviceInfo{c.Name, e.ServiceName, e.ServiceIP, e.SentinelPort, e.RedisPort})
	}
	return web.OK(list)
}
