package configapi

import (
	"context"
	"encoding/json"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/raftstore/state"
)

// This file serves /framedb/instances. Each in-memory instance is a cluster named after
// its FrameDB ID. Clusters created here have one member. Members of other clusters can
// also be looked up by their IDs.

// newMemory is the body of POST /framedb/instances.
type newMemory struct {
	ID wire.FrameDBID `json:"framedb_id"`
	placementFields
	Metadata    json.RawMessage `json:"metadata"`
	RedisConfig redisConfig     `json:"redis_config"`
}

// memoryInfo describes an in-memory instance. Role, health and address are those of the
// requested member, or of the master if the request named the cluster.
type memoryInfo struct {
	ID       wire.FrameDBID          `json:"framedb_id"`
	Cluster  wire.ClusterName        `json:"cluster_name"`
	NodeTag  wire.NodeTag            `json:"node_tag"`
	Selector map[string]wire.NodeTag `json:"node_selector"`
	Status   wire.Phase              `json:"status"`
	Reason   string                  `json:"reason,omitempty"`
	memberInfo
	Metadata    json.RawMessage `json:"metadata"`
	RedisConfig map[string]any  `json:"redis_config"`
	Instances   []memberRow     `json:"instances"`
}

// memberRow is one member in a list.
type memberRow struct {
	ID wire.FrameDBID `json:"framedb_id"`
	memberInfo
}

// memberInfo locates one member. It is zero until the member has started.
type memberInfo struct {
	Node         wire.NodeName `json:"node_id"`
	Role         wire.Role     `json:"role"`
	Health       wire.Health   `json:"health"`
	Host         string        `json:"host"`
	Port         int           `json:"port"`
	SentinelPort int           `json:"sentinel_port"`
	URL          string        `json:"url"`
	Socket       string        `json:"socket,omitempty"`
}

func memberInfoOf(r wire.Resolved) memberInfo {
	return memberInfo{
		Node: r.Node, Role: r.Role, Health: r.Health, Host: r.Host, Port: r.Port, SentinelPort: r.SentinelPort, URL: r.URL, Socket: r.Socket,
	}
}

// memoryInfoOf describes a cluster, using only the store. id is the cluster's name or the
// ID of one of its members.
func (s *Compat) memoryInfoOf(v *state.View, id wire.FrameDBID, row *wire.Cluster) memoryInfo {
	outage := s.cfg.Control.Outage(v)
	row = outage.Cluster(row)

	info := memoryInfo{
		ID: id, Cluster: row.Name, NodeTag: row.NodeTag, Selector: map[string]wire.NodeTag{nodeLabel: row.NodeTag},
		Status: row.Status.Phase, Reason: row.Status.Reason, memberInfo: memberInfo{Role: wire.RoleUnknown, Health: wire.HealthStopped},
		Metadata: row.Metadata, RedisConfig: redisConfigOf(&row.ClusterSpec), Instances: []memberRow{},
	}
	if len(info.Metadata) == 0 {
		info.Metadata = json.RawMessage("{}")
	}
	for _, i := range v.InstancesOf(row.Name) {
		info.Instances = append(info.Instances, memberRow{i.ID, memberInfoOf(s.cfg.Control.Resolved(outage.Member(i)))})
	}
	if i, err := control.MemberIn(v, id); err == nil {
		info.memberInfo = memberInfoOf(s.cfg.Control.Resolved(outage.Member(i)))
	}
	return info
}

// memoryInfoNow is like memoryInfoOf, but asks Sentinel for the current role.
func (s *Compat) memoryInfoNow(ctx context.Context, id wire.FrameDBID, row *wire.Cluster) memoryInfo {
	v := s.cfg.Store.View()
	info := s.memoryInfoOf(v, id, row)
	if i, err := control.MemberIn(v, id); err == nil {
		stored := s.cfg.Control.Resolved(s.cfg.Control.Outage(v).Member(i))
		info.memberInfo = memberInfoOf(s.cfg.Control.WithCurrentRole(ctx, stored, i.ID != id))
	}
	return info
}

func (s *Compat) ListMemory(c *gin.Context) (web.Reply, error) {
	wanted, err := filterOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	infos := []memoryInfo{}
	for _, row := range v.Clusters() {
		if info := s.memoryInfoOf(v, wire.FrameDBID(row.Name), row); wanted.matches(info.ID, info.NodeTag, info.Node, info.Status) {
			infos = append(infos, info)
		}
	}
	return web.OK(infos)
}

func (s *Compat) CreateMemory(c *gin.Context, in *newMemory) (web.Reply, error) {
	if err := web.Check("framedb_id", wire.ClusterName(in.ID)); err != nil { // cluster names have a lower length limit
		return web.Reply{}, err
	}
	tag, node, err := in.tag(s, s.cfg.Store.View(), "node_id")
	if err != nil {
		return web.Reply{}, err
	}
	config, err := in.RedisConfig.update("redis_config")
	if err != nil {
		return web.Reply{}, err
	}
	spec := wire.ClusterSpec{NodeTag: tag, Replicas: 1, Quorum: 1}
	config.ApplyTo(&spec)
	list, err := s.cfg.Control.CreateClusters(c, []wire.ClusterName{wire.ClusterName(in.ID)}, control.NewCluster{Spec: spec, Metadata: in.Metadata})
	if err != nil {
		spelling := redisSpelling("redis_config")
		spelling["name"], spelling["node_tag"] = "framedb_id", node
		return web.Reply{}, web.Respell(err, spelling)
	}
	return web.OK(s.memoryInfoNow(c.Request.Context(), in.ID, &list[0]))
}

// memoryAt returns the FrameDB ID in the path and the cluster that it belongs to.
func (s *Compat) memoryAt(c *gin.Context) (wire.FrameDBID, *wire.Cluster, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return id, nil, err
	}
	v := s.cfg.Store.View()
	name, err := control.ClusterOf(v, "framedb_id", id)
	if err != nil {
		return id, nil, err
	}
	row, err := control.ClusterIn(v, name)
	return id, row, err
}

func (s *Compat) GetMemory(c *gin.Context) (web.Reply, error) {
	id, row, err := s.memoryAt(c)
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.memoryInfoNow(c.Request.Context(), id, row))
}

// removedMemory is the answer of DELETE /framedb/instances/{framedb_id}.
type removedMemory struct {
	ID    wire.FrameDBID `json:"framedb_id"`
	State string         `json:"state"` // "removed", or "removing" when the wait ended first
	wire.RemovedCluster
}

// RemoveMemory removes the whole cluster, so it accepts a member's ID only if that is
// the only member.
func (s *Compat) RemoveMemory(c *gin.Context) (web.Reply, error) {
	p, cancel, err := s.cfg.Control.WaitContextOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	defer cancel()
	id, row, err := s.memoryAt(c)
	if name := wire.ClusterName(id); err != nil && s.cfg.Control.IsRepeated(c, state.RemoveCluster{Name: name}) {
		row, err = &wire.Cluster{Name: name}, nil
	}
	if err != nil {
		return web.Reply{}, err
	}
	if string(id) != string(row.Name) && row.Replicas > 1 {
		return web.Reply{}, wire.InField("framedb_id", wire.Errorf(wire.CodeConflict, "%q is one of %d members of cluster %q: remove the cluster, or scale it down", id, row.Replicas, row.Name))
	}
	moved, index, err := s.cfg.Control.RemoveCluster(c, row.Name)
	if err != nil {
		return web.Reply{}, err
	}
	res := removedMemory{ID: id, State: string(wire.PhaseRemoving), RemovedCluster: moved}
	gone, err := s.cfg.Control.AwaitGone(p, row.Name, index)
	if gone {
		res.State = stateRemoved
	}
	return web.Reply{Body: res}, err
}

// configBody is the body of POST …/config. The Redis parameters are in RedisConfig or
// Config. If both are absent, the top-level fields of the body are the parameters.
type configBody struct {
	RedisConfig redisConfig `json:"redis_config"`
	Config      redisConfig `json:"config"`
	// Metadata replaces the cluster's metadata.
	Metadata *json.RawMessage `json:"metadata"`
}

// ConfigMemory changes parameters of Redis while it runs.
func (s *Compat) ConfigMemory() web.Handler {
	decoder := web.NewDecoder[configBody](false, nil)
	besideConfig := web.NewDecoder[configBody](false, nil).Refusing(UpdateClusterFields())
	return func(c *gin.Context) (web.Reply, error) {
		body, err := web.ReadBody(c, wire.MaxBody, web.EagerBody)
		if err != nil {
			return web.Reply{}, err
		}
		var in configBody
		if err := decoder.Decode(body, &in); err != nil {
			return web.Reply{}, err
		}
		config, field := in.RedisConfig, "redis_config"
		if config == nil {
			config, field = in.Config, "config"
		}
		if config != nil {
			if err := besideConfig.Decode(body, new(configBody)); err != nil {
				return web.Reply{}, err
			}
		}
		if config == nil {
			config, field = redisConfig{}, ""
			if err := json.Unmarshal(body, &config); err != nil {
				return web.Reply{}, wire.Errorf(wire.CodeMalformed, "the body is not JSON: %v", err)
			}
			delete(config, "redis_config") // null if present
			delete(config, "config")
			delete(config, "metadata")
		}
		return s.applyConfig(c, config, field, in.Metadata)
	}
}

func (s *Compat) applyConfig(c *gin.Context, config redisConfig, field string, metadata *json.RawMessage) (web.Reply, error) {
	id, row, err := s.memoryAt(c)
	if err != nil {
		return web.Reply{}, err
	}
	if len(config) == 0 && metadata == nil {
		return web.Reply{}, wire.InField("redis_config", wire.Errorf(wire.CodeMissingField, "is required and must contain a Redis parameter"))
	}
	update, err := config.update(field)
	if err != nil {
		return web.Reply{}, err
	}
	if metadata != nil {
		update.Metadata = *metadata
	}
	now, err := s.cfg.Control.UpdateCluster(c, state.UpdateCluster{Name: row.Name, UpdateCluster: update})
	if err != nil {
		return web.Reply{}, web.Respell(err, redisSpelling(field))
	}
	return web.OK(s.memoryInfoNow(c.Request.Context(), id, &now))
}
