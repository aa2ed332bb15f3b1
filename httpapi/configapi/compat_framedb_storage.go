package configapi

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strconv"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/persistent/copies"
)

// This file serves /framedb/persistent-instances.

// storageParts holds the request fields of a persistent instance, in all accepted
// spellings.
type storageParts struct {
	Size        *string         `json:"storage_size"`
	SizeCamel   *string         `json:"storageSize"`
	Replication json.RawMessage `json:"replication"`
	Params      json.RawMessage `json:"db_params"`
	ParamsCamel json.RawMessage `json:"dbParams"`
	Parameters  json.RawMessage `json:"parameters"`
	Password    *string         `json:"password"`
	Copies      int             `json:"copies"`
}

type newStorage struct {
	ID wire.FrameDBID `json:"framedb_id"`
	placementFields
	storageParts
}

// update converts the fields to a storage update. spelling maps the field names in the
// store's errors to those that the client used. Where TiDB does not run, a replication of 3 means three copies.
func (p *storageParts) update(driver string) (u wire.UpdateStorage, spelling map[string]string, err error) {
	spelling = map[string]string{}
	u.Password, u.Copies = p.Password, p.Copies
	if u.StorageSize = p.Size; u.StorageSize == nil {
		u.StorageSize, spelling["storage_size"] = p.SizeCamel, "storageSize"
	}
	if len(p.Replication) > 0 {
		if u.Replicas, err = replicationOf(p.Replication); err != nil {
			return u, nil, wire.InField("replication", err)
		}
		if driver != kubernetesDriver && u.Replicas.TiKV > 1 {
			if u.Replicas.TiKV != copies.Count || (u.Copies != 0 && u.Copies != copies.Count) {
				return u, nil, wire.InField("replication", wire.Errorf(wire.CodeInvalidArgument,
					"outside Kubernetes, an instance has one copy or three: give 1 or 3, and no other number in copies"))
			}
			u.Replicas, u.Copies, spelling["copies"] = nil, copies.Count, "replication"
		}
	}
	for _, f := range []struct {
		name string
		raw  json.RawMessage
	}{{"db_params", p.Params}, {"dbParams", p.ParamsCamel}, {"parameters", p.Parameters}} {
		if len(f.raw) == 0 {
			continue
		}
		if u.Parameters, err = parametersOf(f.raw); err != nil {
			return u, nil, wire.InField(f.name, err)
		}
		spelling["parameters"] = f.name
		for _, kind := range []string{".pd", ".tikv", ".tidb"} {
			spelling["parameters"+kind] = f.name + kind
		}
	}
	for _, kind := range []string{".pd", ".tikv", ".tidb"} {
		spelling["replicas"+kind] = "replication"
	}
	return u, spelling, nil
}

// replicationOf reads the number of TiKV servers, or {"pd", "tikv", "tidb"}.
func replicationOf(raw json.RawMessage) (*wire.StorageReplicas, error) {
	r := new(wire.StorageReplicas)
	if raw[0] == '{' {
		if err := json.Unmarshal(raw, r); err != nil {
			return nil, wire.Errorf(wire.CodeInvalidArgument, "want pd, tikv and tidb to be whole numbers")
		}
		return r, nil
	}
	if err := json.Unmarshal(raw, &r.TiKV); err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "want a whole number, or an object with pd, tikv and tidb, got %s", web.KindOf(raw[0]))
	}
	if r.TiKV < 1 {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", r.TiKV, wire.MaxStorageReplicas)
	}
	return r, nil
}

// parametersOf parses {"pd": {…}, "tikv": {…}, "tidb": {…}}. It treats an object with any
// other key as parameters for TiDB.
func parametersOf(raw json.RawMessage) (*wire.StorageParameters, error) {
	var kinds map[string]json.RawMessage
	if err := json.Unmarshal(raw, &kinds); err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "want an object, got %s", web.KindOf(raw[0]))
	}
	for name := range kinds {
		if name != "pd" && name != "tikv" && name != "tidb" {
			return &wire.StorageParameters{TiDB: raw}, nil
		}
	}
	return &wire.StorageParameters{PD: kinds["pd"], TiKV: kinds["tikv"], TiDB: kinds["tidb"]}, nil
}

// storageInfo describes a persistent instance.
type storageInfo struct {
	ID          wire.FrameDBID          `json:"framedb_id"`
	Node        wire.NodeName           `json:"node_id"` // empty unless it runs on a single node
	NodeTag     wire.NodeTag            `json:"node_tag"`
	Selector    map[string]wire.NodeTag `json:"node_selector"`
	Size        string                  `json:"storage_size"`
	Replication wire.StorageReplicas    `json:"replication"`
	Params      wire.StorageParameters  `json:"db_params"`
	URL         string                  `json:"url"`
	Status      wire.Phase              `json:"status"`
	Reason      string                  `json:"reason,omitempty"`
	Engine      wire.Engine             `json:"engine"` // empty until the database was queried
	Version     string                  `json:"version"`
	Notes       []string                `json:"notes,omitempty"`
	// These are set only for three copies.
	Copies         int `json:"copies,omitempty"`
	CompleteCopies int `json:"complete_copies,omitempty"`
}

// port returns the URL's port, or 0 if there is none yet.
func (i storageInfo) port() (port int) {
	if u, err := url.Parse(i.URL); err == nil {
		port, _ = strconv.Atoi(u.Port())
	}
	return port
}

func (s *Compat) storageInfoOf(p *wire.PersistentInstance) storageInfo {
	return storageInfo{
		ID: p.ID, Node: p.Status.Node, NodeTag: p.NodeTag, Selector: map[string]wire.NodeTag{nodeLabel: p.NodeTag},
		Size: p.StorageSize, Replication: p.Replicas, Params: p.Parameters, URL: s.storageURL(p),
		Status: p.Status.Phase, Reason: p.Status.Reason, Engine: p.Status.Engine, Version: p.Status.Version,
		Notes: findings.OneCopyNotes(p, s.cfg.Driver), Copies: p.Copies, CompleteCopies: p.Status.CompleteCopies,
	}
}

// kubernetesDriver is the name of the Kubernetes driver. With this driver, a persistent
// instance's URL follows from its Service name and is known in advance.
const kubernetesDriver = "kubernetes"

// storageURL returns the URL that the owner reported. On Kubernetes it falls back to the
// URL that clients of the first FrameDB construct themselves and may compare.
func (s *Compat) storageURL(p *wire.PersistentInstance) string {
	if p.Status.URL == "" && p.External == nil && !p.InAgentPod() && !p.Layout().HasCopies && s.cfg.Driver == kubernetesDriver {
		return fmt.Sprintf("mysql://%s.framedb-storage.svc.cluster.local:4000", p.ID)
	}
	return p.Status.URL
}

func (s *Compat) ListStorage(c *gin.Context) (web.Reply, error) {
	wanted, err := filterOf(c)
	if err != nil {
		return web.Reply{}, err
	}
	infos := []storageInfo{}
	v := s.cfg.Store.View()
	for _, p := range s.cfg.Control.Outage(v).AllStorage(v.PersistentInstances()) {
		if !wanted.matches(p.ID, p.NodeTag, p.Status.Node, p.Status.Phase) {
			continue
		}
		infos = append(infos, s.storageInfoOf(p))
	}
	return web.OK(infos)
}

func (s *Compat) GetStorage(c *gin.Context) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	v := s.cfg.Store.View()
	row, err := control.PersistentIn(v, id)
	if err != nil {
		return web.Reply{}, err
	}
	return web.OK(s.storageInfoOf(s.cfg.Control.Outage(v).Storage(row)))
}

func (s *Compat) CreateStorage(c *gin.Context, in *newStorage) (web.Reply, error) {
	if err := web.Check("framedb_id", in.ID); err != nil {
		return web.Reply{}, err
	}
	tag, node, err := in.tag(s, s.cfg.Store.View(), "node_selector")
	if err != nil {
		return web.Reply{}, err
	}
	parts, spelling, err := in.update(s.cfg.Driver)
	if err != nil {
		return web.Reply{}, err
	}
	spelling["node_tag"] = node
	create := wire.CreateStorage{ID: in.ID, StorageSpec: wire.StorageSpec{NodeTag: tag, Copies: parts.Copies}}
	if parts.StorageSize != nil {
		create.StorageSize = *parts.StorageSize
	}
	if parts.Replicas != nil {
		create.Replicas = *parts.Replicas
	}
	if parts.Parameters != nil {
		create.Parameters = *parts.Parameters
	}
	if parts.Password != nil {
		create.Password = *parts.Password
	}
	row, err := s.cfg.Control.CreateStorage(c, create)
	if err != nil {
		return web.Reply{}, web.Respell(err, spelling)
	}
	return web.OK(s.storageInfoOf(&row))
}

func (s *Compat) UpdateStorage(c *gin.Context, in *storageParts) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	update, spelling, err := in.update(s.cfg.Driver)
	if err != nil {
		return web.Reply{}, err
	}
	row, err := s.cfg.Control.UpdateStorage(c, id, update)
	if err != nil {
		return web.Reply{}, web.Respell(err, spelling)
	}
	return web.OK(s.storageInfoOf(&row))
}

// removedStorage is the answer of DELETE /framedb/persistent-instances/{framedb_id}.
type removedStorage struct {
	ID    wire.FrameDBID `json:"framedb_id"`
	State string         `json:"state"` // "removed", or "removing" when the wait ended first
}

func (s *Compat) RemoveStorage(c *gin.Context) (web.Reply, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return web.Reply{}, err
	}
	_, gone, err := s.cfg.Control.RemoveStorage(c, id)
	res := removedStorage{ID: id, State: string(wire.PhaseRemoving)}
	if gone {
		res.State = stateRemoved
	}
	return web.Reply{Body: res}, err
}
