package control

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/copies"
	"github.com/framedb/framedb/internal/persistent/galera"
	"github.com/framedb/framedb/raftstore/state"
)

// checkCopies refuses a new instance whose three copies could not be made. spec has passed Validate.
func (s *Service) checkCopies(v *state.View, spec *wire.StorageSpec) error {
	if !spec.Layout().HasCopies {
		return nil
	}
	if s.cfg.CopyNodes == nil {
		return wire.InField("copies", wire.Errorf(wire.CodeInvalidArgument, "this server is part of another program, which keeps no copies: leave out copies"))
	}
	if err := galera.CheckParameters(spec.Parameters.TiDB); err != nil {
		return err
	}

	nodes := s.cfg.CopyNodes()
	eligible := len(nodes.Eligible(v, spec.NodeTag))
	if eligible >= copies.Count {
		return nil
	}

	refusal := []string{fmt.Sprintf("three copies need three nodes with the tag %s, and %d can take one", spec.NodeTag, eligible)}
	for _, node := range v.Nodes() {
		if why := nodes.WhyUnfit(v, node); node.Carries(spec.NodeTag) && why != "" && len(refusal) <= copies.Count {
			refusal = append(refusal, fmt.Sprintf("%s %s", node.Name, why))
		}
	}
	return wire.InField("copies", wire.Errorf(wire.CodeConflict, "%s", strings.Join(refusal, "; ")))
}

// checkCopiesUpdate is like checkCopies, for a change. The store refuses the way back to one copy.
func (s *Service) checkCopiesUpdate(ctx context.Context, old *wire.PersistentInstance, spec *wire.StorageSpec) error {
	switch {
	case !spec.Layout().HasCopies:
		return nil
	case old.Layout().HasCopies:
		return galera.CheckParameters(spec.Parameters.TiDB)
	case s.onKubernetes() && !old.Layout().IsBucket() && old.External == nil:
		return wire.InField("copies", wire.Errorf(wire.CodeConflict, "persistent instance %q runs on TiDB: give it three TiKV servers (--tikv 3), "+
			"or create another instance with --copies 3, and copy with framedb object cp %s/ NEW/", old.ID, old.ID))
	}

	v := s.cfg.Store.View()
	if err := spec.Validate(); err != nil {
		return err
	}
	if err := s.checkCopies(v, spec); err != nil {
		return err
	}

	if !slices.Contains(s.cfg.CopyNodes().Eligible(v, spec.NodeTag), old.Status.Owner) {
		return wire.InField("copies", wire.Errorf(wire.CodeConflict, "node %q has the data, and must keep a copy: %s", old.Status.Owner, copies.NodeRules))
	}
	return s.checkRoomForFiles(ctx, v, old)
}

// checkRoomForFiles refuses to copy a bucket whose files do not fit on two further nodes.
func (s *Service) checkRoomForFiles(ctx context.Context, v *state.View, old *wire.PersistentInstance) error {
	if old.Layout().Kind != wire.FilesOnNode || old.Status.Phase != wire.PhaseReady { // the store refuses the last
		return nil
	}

	return s.cfg.Buckets.Catalog(ctx, old.ID, func(catalog bodies.Catalog) error {
		size, err := catalog.Bytes(ctx)
		if err != nil {
			return err
		}

		nodes := s.cfg.CopyNodes()
		roomy := slices.DeleteFunc(nodes.Eligible(v, old.NodeTag), func(node wire.NodeName) bool {
			return node == old.Bodies.Node || nodes.FilesRoom[node] < size
		})
		if len(roomy) >= copies.Count-1 {
			return nil
		}
		return wire.InField("copies", wire.Errorf(wire.CodeConflict, "two further nodes with the tag %s need room for %s in their bodies_dir, and %d can take that",
			old.NodeTag, units.FormatSize(size), len(roomy)))
	})
}

// MoveStorage replaces one member of an instance with three copies. It waits until all three are complete
// again, or ?wait= has passed. It also moves a bucket with one copy.
func (s *Service) MoveStorage(c *gin.Context, id wire.FrameDBID, in wire.MoveStorage) (wire.PersistentInstance, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	defer cancel()

	old, found := s.cfg.Store.View().Persistent(id)
	if found && old.Layout().Kind == wire.FilesOnNode && !old.Layout().HasCopies {
		return s.moveBucket(c, p, old, in)
	}

	request, err := json.Marshal(in)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	requested := state.SetCopies{ID: id, Record: request}

	// The store answers a repetition with the first result, whatever its command says.
	cmd, err := s.planMove(id, in)
	if err != nil && !s.IsRepeated(c, requested) {
		return wire.PersistentInstance{}, err
	}
	if err := s.ProposeAs(c, requested, cmd); err != nil {
		return wire.PersistentInstance{}, err
	}

	row, err := PersistentIn(s.cfg.Store.View(), id)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	return s.awaitRow(c, p, *row, func(now *wire.PersistentInstance) bool {
		return !slices.ContainsFunc(now.Members, func(m wire.StorageMember) bool { return m.MoveTo != "" || !m.Complete })
	})
}

func (s *Service) planMove(id wire.FrameDBID, in wire.MoveStorage) (cmd state.SetCopies, err error) {
	v := s.cfg.Store.View()
	row, err := PersistentIn(v, id)
	switch {
	case err != nil:
		return cmd, err
	case !row.Layout().HasCopies || s.cfg.CopyNodes == nil:
		return cmd, wire.Errorf(wire.CodeConflict, "only a bucket on a node, and a member of three copies, can move, and %s is neither: "+
			"give it three with --copies 3, or create another instance, and copy with framedb object cp", id)
	case row.Status.Phase == wire.PhaseRemoving:
		return cmd, wire.Errorf(wire.CodeConflict, "%s %q is being removed", naming.Noun(row), id)
	}

	stored, err := copies.Load(v, row)
	if err != nil {
		return cmd, err
	}
	facts := s.cfg.CopyNodes().Facts(v, &stored)
	record, err := copies.Move(stored.Record, facts, in, time.Now())
	if err != nil {
		return cmd, err
	}

	status := copies.Status{Members: copies.Members(id, record, facts), Reason: row.Status.AddressReason}
	return stored.Replace(record, status), nil
}
