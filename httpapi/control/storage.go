package control

import (
	"context"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/raftstore/state"
)

// CreateStorage creates a persistent instance. It waits until the instance is ready. After
// ?wait= it fails, and the creation continues in the background.
func (s *Service) CreateStorage(c *gin.Context, in wire.CreateStorage) (wire.PersistentInstance, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	defer cancel()

	if err := checkUnit("storage_size", &in.StorageSize); err != nil {
		return wire.PersistentInstance{}, err
	}
	if in.Bodies != nil {
		if err := checkUnit("bodies.size", &in.Bodies.Size); err != nil {
			return wire.PersistentInstance{}, err
		}
	}

	requested, cmd, err := s.planStorage(c.Request.Context(), in)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	return s.changeStorage(c, p, requested, cmd)
}

// planStorage checks a request. It returns the command without and with what the agent has chosen.
func (s *Service) planStorage(ctx context.Context, in wire.CreateStorage) (requested, cmd state.CreateStorage, err error) {
	external := in.External // without the defaults
	namesDatabase := in.External != nil && in.External.Database != ""
	s.chooseEngine(&in.StorageSpec)
	s.choosePD(&in.StorageSpec)
	in.ApplyDefaults()
	normalizeBucket(&in.StorageSpec)
	if in.Copies == 1 {
		in.Copies = 0 // the store spells one copy so
	}
	in.StorageSize = units.Quantity(in.StorageSize)
	if err := web.FirstError(web.Check("framedb_id", in.ID), in.StorageSpec.Validate(), s.checkPlan(in.Backup), wire.ValidatePassword(in.Password), s.checkDeployable(nil, &in.StorageSpec)); err != nil {
		return requested, cmd, err
	}
	v := s.cfg.Store.View()
	if !IsNameTaken(v, in.ID) && in.NodeTag != "" {
		if err := web.FirstError(s.checkAlive(v, in.NodeTag), s.checkCopies(v, &in.StorageSpec)); err != nil {
			return requested, cmd, err
		}
	}

	requested = state.CreateStorage{ID: in.ID, Spec: in.StorageSpec, Password: in.Password}
	cmd = requested
	if err := s.completeBucket(ctx, v, &cmd, namesDatabase); err != nil {
		return requested, cmd, err
	}

	err = checkOwnDatabase(v, cmd.ID, &cmd.Spec)
	if err == nil && in.Bodies == nil && !IsNameTaken(v, in.ID) {
		err = checkDefaultDatabase(v, nil, external)
	}
	return requested, cmd, err
}

// UpdateStorage changes a spec or the password, and waits like CreateStorage.
func (s *Service) UpdateStorage(c *gin.Context, id wire.FrameDBID, in wire.UpdateStorage) (wire.PersistentInstance, error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	defer cancel()

	cmd, err := s.planStorageUpdate(c.Request.Context(), id, in)
	if err != nil {
		return wire.PersistentInstance{}, err
	}
	return s.changeStorage(c, p, cmd, cmd)
}

// planStorageUpdate checks a request, and returns its command.
func (s *Service) planStorageUpdate(ctx context.Context, id wire.FrameDBID, in wire.UpdateStorage) (cmd state.UpdateStorage, err error) {
	if err := RefuseSet(s.cfg.Store.View(), id); err != nil {
		return cmd, err
	}
	if err := s.checkPlan(in.Backup); err != nil {
		return cmd, err
	}
	if err := checkUnit("storage_size", in.StorageSize); err != nil {
		return cmd, err
	}
	if in.Bodies != nil {
		if err := checkUnit("bodies.size", in.Bodies.Size); err != nil {
			return cmd, err
		}
	}

	respellBucketSize(&in)
	if in.StorageSize != nil {
		in.StorageSize = new(units.Quantity(*in.StorageSize))
	}
	if old, found := s.cfg.Store.View().Persistent(id); found {
		keepDatabase(old, &in)
		if in.Copies == max(old.Copies, 1) {
			in.Copies = 0 // nothing changes
		}
		spec := old.StorageSpec
		in.ApplyTo(&spec)
		err = s.checkDeployable(&old.StorageSpec, &spec)
		if err == nil {
			err = s.checkCopiesUpdate(ctx, old, &spec)
		}
		if err == nil && in.External != nil {
			v := s.cfg.Store.View()
			err = web.FirstError(checkOwnDatabase(v, id, &spec), checkDefaultDatabase(v, old.External, in.External))
		}
	} else if in.Copies != 0 {
		_, err = PersistentIn(s.cfg.Store.View(), id) // the store could not check the nodes
	} else if in.Kubernetes != nil {
		err = s.checkDeployable(nil, &wire.StorageSpec{Kubernetes: *in.Kubernetes})
	}
	if err != nil {
		return cmd, err
	}
	return state.UpdateStorage{ID: id, UpdateStorage: in}, nil
}

// changeStorage proposes cmd and waits until it takes effect, the instance's removal
// begins, or p ends. A retry is recognized by requested, which lacks what the agent has chosen.
func (s *Service) changeStorage(c *gin.Context, p waitContext, requested, cmd state.Command) (wire.PersistentInstance, error) {
	row, err := s.proposeStorage(c, requested, cmd)
	if err != nil {
		return row, err
	}
	return s.awaitStorage(c, p, row)
}

// proposeStorage is the first half of changeStorage.
func (s *Service) proposeStorage(c *gin.Context, requested, cmd state.Command) (wire.PersistentInstance, error) {
	return ProposeRowAs[wire.PersistentInstance](s, c, requested, cmd)
}

// awaitStorage is the second half of changeStorage. It returns the newest state of row, also with an error.
func (s *Service) awaitStorage(c *gin.Context, p waitContext, row wire.PersistentInstance) (wire.PersistentInstance, error) {
	generation := row.Generation
	return s.awaitRow(c, p, row, func(now *wire.PersistentInstance) bool {
		return now.Status.Phase == wire.PhaseReady && now.Status.ObservedGeneration >= generation
	})
}

// awaitRow waits until an instance satisfies isDone, and returns its newest state.
//
// Errors: ErrConflict (it was removed meanwhile), that of Unfinished.
func (s *Service) awaitRow(
	c *gin.Context, p waitContext, row wire.PersistentInstance, isDone func(*wire.PersistentInstance) bool,
) (wire.PersistentInstance, error) {
	isRemoved := false
	err := s.await(p, func(v *state.View) bool {
		now, found := v.Persistent(row.ID)
		if v.Index() < row.ModifyIndex { // this agent has yet to apply the change
			return false
		}

		isGone := !found || !isSameInstance(now, &row)
		if !isGone {
			row = *now
		}
		isRemoved = isGone || row.Status.Phase == wire.PhaseRemoving
		return isRemoved || isDone(&row)
	})

	switch {
	case err != nil, !waits(c):
		return row, err
	case isRemoved:
		return row, wire.Errorf(wire.CodeConflict, "%s was removed before it was ready", naming.Instance(&row))
	case isDone(&row):
		return row, nil
	case row.Status.Phase == wire.PhaseReady:
		return row, timedOut(c, naming.Group(&row), string(row.ID), "has not finished the change yet")
	}
	return row, Unfinished(c, naming.Group(&row), string(row.ID), row.Status.Phase, row.Status.Reason)
}

// isSameInstance tells an instance from a later one of its name. A bucket that moves gets another CreateIndex.
func isSameInstance(a, b *wire.PersistentInstance) bool {
	if a.Bodies != nil && b.Bodies != nil {
		return a.Bodies.Identity == b.Bodies.Identity
	}
	return a.CreateIndex == b.CreateIndex
}

// RemoveStorage removes a persistent instance with its data, and waits until it is gone or
// ?wait= has passed. It returns the instance's last row.
func (s *Service) RemoveStorage(c *gin.Context, id wire.FrameDBID) (row wire.PersistentInstance, gone bool, err error) {
	p, cancel, err := s.WaitContextOf(c)
	if err != nil {
		return row, false, err
	}
	defer cancel()
	if err := RefuseSet(s.cfg.Store.View(), id); err != nil {
		return row, false, err
	}
	keepData, err := s.keepsData(c)
	if err != nil {
		return row, false, err
	}
	old, _ := s.cfg.Store.View().Persistent(id)
	cmd, err := s.removalOf(id, old, keepData)
	if err != nil {
		return row, false, err
	}
	row, err = s.proposeStorage(c, state.RemoveStorage{ID: id, KeepData: keepData}, cmd)
	if err != nil {
		return row, false, err
	}
	err = s.await(p, func(v *state.View) bool {
		now, found := v.Persistent(id)
		gone = !found || now.CreateIndex != row.CreateIndex
		return gone
	})
	return row, gone, err
}

// keepsData reads ?keep_data= of a removal.
func (s *Service) keepsData(c *gin.Context) (bool, error) {
	q, err := web.QueryOf(c)
	if err != nil {
		return false, err
	}

	return web.ParseFlag(q, "keep_data")
}

// PersistentIn finds a persistent instance, or returns ErrNotFound or the error of RefuseSet.
func PersistentIn(v *state.View, id wire.FrameDBID) (*wire.PersistentInstance, error) {
	row, found := v.Persistent(id)
	if !found {
		if err := RefuseSet(v, id); err != nil {
			return nil, err
		}
		return nil, wire.Errorf(wire.CodeNotFound, "persistent instance %q is unknown; framedb storage list shows the instances", id)
	}
	return row, nil
}

// checkUnit refuses a size whose unit was probably forgotten. size may be nil. Stored sizes have no unit
// for bytes, so it suits only what a caller has sent.
func checkUnit(field string, size *string) error {
	if size == nil || units.MissingUnit(*size) == "" {
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%s", units.MissingUnit(*size)))
}

// checkDeployable refuses a spec that the driver cannot deploy. old is nil for a new instance.
func (s *Service) checkDeployable(old, spec *wire.StorageSpec) error {
	isGrowing := spec.Replicas.TiKV > 1 && (old == nil || spec.Replicas.TiKV > old.Replicas.TiKV)
	if isGrowing && s.cfg.Driver == "process" && spec.External == nil {
		return wire.InField("replicas.tikv", wire.Errorf(wire.CodeInvalidArgument,
			"outside Kubernetes there is no TiKV, so this would keep one copy: leave it out. %s", findings.ThreeCopies))
	}

	if s.cfg.CheckStorage == nil {
		return nil
	}
	return s.cfg.CheckStorage(old, spec)
}

// checkPlan validates the schedule and the target, which the store cannot do.
func (s *Service) checkPlan(plan *wire.BackupPlan) error {
	if plan == nil || plan.Schedule == "" {
		return nil // the store rejects an incomplete plan
	}
	if _, err := backup.ParseSchedule(plan.Schedule); err != nil {
		return web.Respell(err, map[string]string{"schedule": "backup.schedule"})
	}
	if s.refusesPath(plan) {
		return wire.InField("backup.target", wire.Errorf(wire.CodeInvalidArgument,
			"only a personal agent takes a path: add the directory to the setting backup_targets, and give its name"))
	}
	if plan.Target == "" || s.cfg.Backups == nil {
		return nil
	}
	if _, err := s.cfg.Backups.Repository(wire.BackupTargetName(plan.Target)); err != nil {
		return wire.InField("backup.target", wire.Errorf(wire.CodeInvalidArgument, "%s", wire.AsError(err).Message))
	}
	return nil
}

// StoragePasswords returns an instance's password, followed by the former one during a change.
// Each defaults to the deployment's password.
func StoragePasswords(v *state.View, id wire.FrameDBID, deployment string) []string {
	secret, found := v.Secret(id)
	if !found {
		return []string{deployment}
	}
	own := func(password string) string {
		if password == "" {
			return deployment
		}
		return password
	}
	list := []string{own(secret.Password)}
	if secret.Changing {
		list = append(list, own(secret.Former))
	}
	return list
}

// refusesPath reports whether a plan's target is a path, which only a personal agent may propose.
func (s *Service) refusesPath(plan *wire.BackupPlan) bool {
	return strings.HasPrefix(plan.Target, "/") && !s.cfg.IsPersonal
}
