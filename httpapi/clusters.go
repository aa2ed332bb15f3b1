package httpapi

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// proposeTimeout limits the time to apply one command, including the store's forwarding
// and retries.
const proposeTimeout = 30 * time.Second

// propose is like change, but also waits until the local view contains the change.
func propose[R any](s *Server, c *gin.Context, cmd state.Command) (value R, index uint64, err error) {
	if value, index, err = change[R](s, c, cmd); err != nil {
		return value, 0, err
	}
	s.catchUp(c.Request.Context(), index)
	return value, index, nil
}

// proposeMapping applies a mapping command and responds with the store's encoded result.
// It waits like propose, unless the client sends HeaderMinIndex. Such a client passes the
// indexes of its writes to its reads, so it need not wait for a follower to catch up.
func (s *Server) proposeMapping(c *gin.Context, cmd state.Command) (reply, error) {
	res, err := s.apply(c, cmd)
	if err != nil {
		return reply{}, err
	}
	if len(c.Request.Header[wire.HeaderMinIndex]) == 0 {
		s.catchUp(c.Request.Context(), res.Index)
	}
	return reply{contentType: contentJSON, raw: res.Value}, nil
}

// change applies cmd, sets HeaderIndex and decodes the result.
func change[R any](s *Server, c *gin.Context, cmd state.Command) (value R, index uint64, err error) {
	res, err := s.apply(c, cmd)
	if err != nil {
		return value, 0, err
	}
	if len(res.Value) > 0 {
		err = json.Unmarshal(res.Value, &value)
	}
	return value, res.Index, err
}

// apply proposes cmd and sets HeaderIndex.
//
// The request ID is a hash of the Idempotency-Key and the command. A request with several
// commands can therefore be retried, and a key that is reused by mistake does not return
// another request's result.
func (s *Server) apply(c *gin.Context, cmd state.Command) (state.Result, error) {
	return s.applyAs(c, cmd, cmd)
}

// applyAs applies cmd, but derives the request ID from asked, the command before the
// server added its defaults.
func (s *Server) applyAs(c *gin.Context, asked, cmd state.Command) (state.Result, error) {
	key, err := requestID(c)
	if err != nil {
		return state.Result{}, err
	}
	id, err := commandID(key, asked)
	if err != nil {
		return state.Result{}, err
	}
	ctx, cancel := context.WithTimeout(c.Request.Context(), proposeTimeout)
	defer cancel()
	res, err := s.cfg.Store.Propose(ctx, id, cmd)
	if err != nil {
		return state.Result{}, err
	}
	c.Set(changed, true)
	setIndex(c, res.Index)
	return res, nil
}

// catchUp waits until the local view contains index, so that the response and the client's
// next read reflect the change. After a timeout the response may be stale, but the change
// is still committed.
func (s *Server) catchUp(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, proposeTimeout)
	defer cancel()
	for {
		v := s.cfg.Store.View()
		if v.Index() >= index {
			return
		}
		v.WatchIndex()
		if v.Changed(ctx) != nil {
			return
		}
	}
}

func commandID(key wire.RequestID, cmd state.Command) (wire.RequestID, error) {
	if key == "" {
		return "", nil
	}
	return derivedID(key, string(cmd.Type()), cmd)
}

// derivedID hashes the client's key together with the content of the request.
func derivedID(key wire.RequestID, what string, body any) (wire.RequestID, error) {
	text, err := json.Marshal(body)
	if err != nil {
		return "", err
	}
	h := sha256.New()
	for _, part := range [][]byte{[]byte(key), []byte(what), text} {
		h.Write(part)
		h.Write([]byte{0})
	}
	return wire.RequestID(hex.EncodeToString(h.Sum(nil))), nil
}

// createClusters atomically creates clusters with one spec. It waits until they are ready
// or ?wait= has passed; creation then continues in the background.
func (s *Server) createClusters(c *gin.Context, names []wire.ClusterName, spec wire.ClusterSpec, metadata json.RawMessage) ([]wire.Cluster, error) {
	p, cancel, err := s.pauseOf(c)
	if err != nil {
		return nil, err
	}
	defer cancel()
	spec.ApplyDefaults()
	for _, name := range names {
		if err := checkNewCluster(name); err != nil {
			return nil, err
		}
	}
	if err := firstError(spec.Validate(), spec.CheckNew()); err != nil {
		return nil, err
	}
	v := s.cfg.Store.View()
	if !slices.ContainsFunc(names, func(n wire.ClusterName) bool { return taken(v, wire.FrameDBID(n)) }) {
		if err := s.checkAlive(v, spec.NodeTag); err != nil {
			return nil, err
		}
	}
	asked := state.CreateClusters{Names: names, Spec: spec, Metadata: metadata}
	cmd := asked
	cmd.Spec = withBound(v, spec)
	if err := s.checkSupported(&spec, &cmd.Spec); err != nil {
		return nil, err
	}
	res, err := s.applyAs(c, asked, cmd) // a retry is recognized even if the default has changed
	if err != nil {
		return nil, err
	}
	s.catchUp(c.Request.Context(), res.Index)
	var list []wire.Cluster
	if err := json.Unmarshal(res.Value, &list); err != nil {
		return nil, err
	}
	return s.awaitReady(p, list)
}

// checkNewCluster validates the name of a new cluster. It rejects a name in the form of a
// member ID, because the name would resolve to another cluster once that member existed.
func checkNewCluster(name wire.ClusterName) error {
	if _, _, member := wire.FrameDBID(name).SplitMember(); member {
		return wire.InField("name", wire.Errorf(wire.CodeInvalidArgument, "%q has the form of a member ID: choose another name", name))
	}
	return check("name", name)
}

// taken reports whether a cluster or persistent instance has the name. The store then
// rejects the request, or repeats its result if this is a retry.
func taken(v *state.View, id wire.FrameDBID) bool {
	_, memory := v.Cluster(wire.ClusterName(id))
	_, storage := v.Persistent(id)
	return memory || storage
}

// checkAlive rejects a tag that no live node carries, since a new instance there would
// have no owner.
func (s *Server) checkAlive(v *state.View, tag wire.NodeTag) error {
	for _, n := range v.NodesWithTag(tag) {
		if s.alive(n.Name) {
			return nil
		}
	}
	return wire.InField("node_tag", wire.Errorf(wire.CodeNoLiveNode, "no live node carries %q: label one, or start an agent with that tag", tag))
}

func (s *Server) alive(name wire.NodeName) bool {
	for _, m := range s.cfg.Members() {
		if m.Name == name {
			return m.Alive
		}
	}
	return false
}

// updateCluster changes a spec. It waits until the change takes effect or ?wait= has
// passed; the update then continues in the background.
func (s *Server) updateCluster(c *gin.Context, cmd state.UpdateCluster) (wire.Cluster, error) {
	p, cancel, err := s.pauseOf(c)
	if err != nil {
		return wire.Cluster{}, err
	}
	defer cancel()
	var now wire.ClusterSpec
	if row, found := s.cfg.Store.View().Cluster(cmd.Name); found {
		now = row.ClusterSpec
	}
	if err := cmd.CheckFor(&now); err != nil {
		return wire.Cluster{}, err
	}
	var requested wire.ClusterSpec
	cmd.ApplyTo(&requested)
	cmd.ApplyTo(&now)
	if err := s.checkSupported(&requested, &now); err != nil {
		return wire.Cluster{}, err
	}
	row, _, err := propose[wire.Cluster](s, c, cmd)
	if err != nil {
		return wire.Cluster{}, err
	}
	err = s.awaitOne(p, &row)
	return row, err
}

// awaitReady waits until each cluster is ready at its generation in list or later, or
// until p ends. It returns the current rows, and the last known row of a removed cluster.
func (s *Server) awaitReady(p pause, list []wire.Cluster) ([]wire.Cluster, error) {
	for i := range list {
		if err := s.awaitOne(p, &list[i]); err != nil {
			return nil, err
		}
	}
	return list, nil
}

func (s *Server) awaitOne(p pause, c *wire.Cluster) error {
	generation, created := c.Generation, c.CreateIndex
	return s.await(p, func(v *state.View) bool {
		now, found := v.Cluster(c.Name)
		if !found || now.CreateIndex != created {
			return true // the cluster was removed
		}
		*c = *now
		return c.Status.Phase == wire.PhaseRemoving || isReady(c, generation)
	})
}

// await waits until done returns true or p ends.
func (s *Server) await(p pause, done func(*state.View) bool) error {
	for {
		v := s.cfg.Store.View()
		if done(v) {
			return nil
		}
		if v.Changed(p) != nil {
			return p.over()
		}
	}
}

func isReady(c *wire.Cluster, generation uint64) bool {
	return c.Status.Phase == wire.PhaseReady && c.Status.ObservedGeneration >= generation
}

// removeCluster starts a cluster's removal and returns where its sources moved. See
// awaitGone.
func (s *Server) removeCluster(c *gin.Context, name wire.ClusterName) (res wire.RemovedCluster, index uint64, err error) {
	if err := check("name", name); err != nil {
		return res, 0, err
	}
	return propose[wire.RemovedCluster](s, c, state.RemoveCluster{Name: name})
}

// awaitGone waits until a cluster whose removal was applied at index is gone,
// or the pause is over.
func (s *Server) awaitGone(p pause, name wire.ClusterName, index uint64) (gone bool, err error) {
	err = s.await(p, func(v *state.View) bool {
		now, found := v.Cluster(name)
		gone = !found || now.CreateIndex > index
		return gone
	})
	return gone, err
}
