package control

import (
	"cmp"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/raftstore/state"
)

// On Kubernetes, a bucket's own database is MariaDB in an agent's pod, or a TiDB cluster.

func (s *Service) onKubernetes() bool { return s.cfg.CheckPodDatabase != nil }

// chooseEngine gives a new bucket MariaDB, unless the request has a field of TiDB. The spec must not
// have its defaults yet. The caller's fields stay unchanged.
func (s *Service) chooseEngine(spec *wire.StorageSpec) {
	if !s.onKubernetes() || spec.Bodies == nil || spec.External != nil || spec.Bodies.Engine != "" {
		return
	}

	bodies := *spec.Bodies
	bodies.Engine = wire.EngineMariaDB
	if spec.HasTiDBFields() && !spec.Layout().HasCopies {
		bodies.Engine = wire.EngineTiDB
	}
	spec.Bodies = &bodies
}

// choosePD gives a new TiDB cluster with three TiKV servers three PD servers, because it stops
// without a majority of PD. The spec must not have its defaults yet.
func (s *Service) choosePD(spec *wire.StorageSpec) {
	if s.onKubernetes() && spec.External == nil && !spec.InAgentPod() && spec.Replicas.TiKV >= 3 {
		spec.Replicas.PD = cmp.Or(spec.Replicas.PD, 3)
	}
}

// inheritEngine gives the new members of a set the engine of the existing ones.
func (s *Service) inheritEngine(v *state.View, in *wire.CreateBucket) {
	members := v.BucketsOf(in.Name)
	if s.onKubernetes() && in.Engine == "" && in.External == nil && len(members) > 0 && members[0].External == nil {
		in.Engine = cmp.Or(members[0].Bodies.Engine, wire.EngineTiDB)
	}
}

// completeEngine spells the engine as the store does, and refuses a database that an agent could not run.
func (s *Service) completeEngine(v *state.View, cmd *state.CreateStorage) error {
	if cmd.Spec.Layout().HasCopies {
		return nil // checkCopies has looked at the nodes
	}
	if !cmd.Spec.InAgentPod() {
		cmd.Spec.Bodies.Engine = "" // the store has no name for TiDB
		return nil
	}

	if IsNameTaken(v, cmd.ID) {
		return nil // Raft refuses the name, or recognizes a retry
	}
	return s.checkPodRoom(v, cmd.ID, &cmd.Spec)
}

// adoptEngine gives an adopted folder the engine of this deployment, because it may come from another
// kind. It refuses a bucket on TiDB, whose cluster would neither be set aside nor take the new password
// of a rebuild.
func (s *Service) adoptEngine(v *state.View, cmd *state.AdoptBucket) error {
	if cmd.Replaces != 0 && s.onKubernetes() && cmd.Spec.External == nil && !cmd.Spec.InAgentPod() {
		return wire.Errorf(wire.CodeConflict,
			"bucket %s is on TiDB, so it cannot be adopted or rebuilt: restore a backup into a new bucket", cmd.ID)
	}

	if cmd.Replaces == 0 {
		cmd.Spec.Bodies.Engine = ""
		if s.onKubernetes() && cmd.Spec.External == nil {
			cmd.Spec.Bodies.Engine, cmd.Spec.Kubernetes = wire.EngineMariaDB, wire.StoragePods{}
		}
	}
	return s.checkPodRoom(v, cmd.ID, &cmd.Spec)
}

// checkPodRoom refuses a bucket whose database the pod of its agent could not run beside the others.
func (s *Service) checkPodRoom(v *state.View, id wire.FrameDBID, spec *wire.StorageSpec) error {
	if !s.onKubernetes() || !spec.InAgentPod() {
		return nil
	}

	others := slices.DeleteFunc(slices.Clone(v.PersistentInstances()), func(p *wire.PersistentInstance) bool { return p.ID == id })

	// The leader chooses the node of a bucket in a store, so each candidate needs the room.
	candidates := []wire.NodeName{spec.Bodies.Node}
	if spec.Bodies.Node == "" {
		candidates, _ = s.usableNodes(v, spec.NodeTag)
	}
	for _, node := range candidates {
		if err := s.cfg.CheckPodDatabase(node, copies.DatabasesInPod(others, node)); err != nil {
			return err
		}
	}
	return nil
}
