package objectapi

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/gin-gonic/gin"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/memory/replicawait"
	"github.com/framedb/framedb/internal/transfer/backup"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// parallelMoves is how many objects of a request are moved at once, if they cannot be moved together.
const parallelMoves = 4

// mover is one request of MoveMany.
type mover struct {
	*Service
	fromID, toID wire.FrameDBID
	from, to     *objects.Store
	scope        *web.Scope
	revoked      context.Context
	condition    objects.Condition // of each new key
	wait         replicawait.Wait  // for each copy

	out *workStream

	mu     sync.Mutex
	copied backup.Progress // guarded by mu
	outage error           // guarded by mu: ends the request
}

// move is one object of a request. Without a copy and an error, it is still to be done.
type move struct {
	objectstream.Move
	copy *objects.Info
	err  error
	// deletion is the result of deleting the original, once there is a copy.
	deletion error
}

func (m *move) isDone() bool { return m.copy != nil || m.err != nil }

// MoveMany copies each object, and deletes the original unless that has changed meanwhile. It answers with a result
// for each, after lines of progress if the client accepts those and the request takes long.
func (s *Service) MoveMany(c *gin.Context, in *objectstream.Moves) (web.Reply, error) {
	m, err := s.newMover(c, in)
	if err != nil {
		return web.Reply{}, err
	}

	moves := make([]*move, len(in.Moves))
	for i, wanted := range in.Moves {
		refusal := web.FirstError(
			s.cfg.Guard.CheckChange(m.scope, m.fromID, wanted.Key),
			s.cfg.Guard.CheckChange(m.scope, m.toID, wanted.NewKey))
		moves[i] = &move{Move: wanted, err: refusal}
	}

	ctx, cancel := context.WithCancelCause(c.Request.Context())
	defer cancel(nil)
	http.NewResponseController(web.Unwrap(c.Writer)).SetWriteDeadline(time.Time{})

	if c.GetHeader("Accept") == wire.MediaLines {
		withProgress(m.out, cancel, func() (struct{}, error) {
			m.moveAll(ctx, moves)
			return struct{}{}, nil
		})
	} else {
		m.moveAll(ctx, moves)
	}
	return m.reply(c, moves)
}

func (s *Service) newMover(c *gin.Context, in *objectstream.Moves) (*mover, error) {
	id, err := web.PathName[wire.FrameDBID](c, "framedb_id")
	if err != nil {
		return nil, err
	}
	m := &mover{Service: s, fromID: id, toID: cmp.Or(in.Into, id), scope: web.ScopeOf(c), revoked: web.Revoked(c)}
	if err := web.FirstError(m.toID.Validate(), m.scope.Instance(m.toID)); err != nil {
		return nil, wire.InField("into", err)
	}
	if err := web.FirstError(checkCount("moves", len(in.Moves)), checkApart(m.fromID, m.toID, in.Moves)); err != nil {
		return nil, err
	}

	if m.condition, err = conditionOf(c.Request); err != nil {
		return nil, err
	}
	if m.wait, err = web.ReplicaWait(c, s.cfg.View, m.toID); err != nil {
		return nil, err
	}

	m.from, m.to = s.cfg.Objects.Store(m.fromID), s.cfg.Objects.Store(m.toID)
	m.out = &workStream{c: c, interval: s.ProgressEvery, last: wire.BackupProgress{Name: wire.BackupName(m.toID)}}
	return m, nil
}

// checkApart refuses moves of which one could replace or delete what it or another has copied.
func checkApart(from, to wire.FrameDBID, moves []objectstream.Move) error {
	originals, targets := map[objects.Key]bool{}, map[objects.Key]bool{}
	if instanceOf(from) == instanceOf(to) {
		targets = originals
	}

	for _, m := range moves {
		if originals[m.Key] {
			return wire.InField("key", wire.Errorf(wire.CodeInvalidArgument, "%q is in two moves: give each object once", web.Clip(string(m.Key))))
		}
		originals[m.Key] = true

		if targets[m.NewKey] {
			return wire.InField("new_key", wire.Errorf(wire.CodeInvalidArgument,
				"%q is the object itself, or is in another move: give another key", web.Clip(string(m.NewKey))))
		}
		targets[m.NewKey] = true
	}
	return nil
}

// instanceOf returns the cluster of a member, and otherwise id.
func instanceOf(id wire.FrameDBID) wire.FrameDBID {
	if cluster, _, isMember := id.SplitMember(); isMember {
		return wire.FrameDBID(cluster)
	}
	return id
}

// moveAll takes the small objects of buckets together, and then each other one by itself.
func (m *mover) moveAll(ctx context.Context, moves []*move) {
	if m.takesRows(moves) {
		m.noteError(m.moveRows(ctx, pending(moves)))
	}

	var singles errgroup.Group
	singles.SetLimit(parallelMoves)
	for _, one := range pending(moves) {
		singles.Go(func() error {
			if one.err = m.whyEnded(); one.err == nil {
				one.err = m.moveAlone(ctx, one)
				m.noteError(one.err)
			}
			return nil
		})
	}
	singles.Wait()
}

func pending(moves []*move) []*move { return slices.DeleteFunc(slices.Clone(moves), (*move).isDone) }

// noteError ends the request after an error that concerns all objects, because each would wait for the instance anew.
func (m *mover) noteError(err error) {
	if err == nil || objectstream.IsAboutOneObject(err) {
		return
	}
	if mayHaveChanged(err) {
		err = wire.Errorf(wire.CodeUnavailable, "not moved, because the move of another object was not confirmed: try again")
	}

	m.mu.Lock()
	defer m.mu.Unlock()
	m.outage = cmp.Or(m.outage, err)
}

// whyEnded returns the error of each object that has not begun, or nil while the request goes on.
func (m *mover) whyEnded() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	return cmp.Or(m.outage, m.checkStillWanted(m.revoked))
}

func (m *mover) countCopied(bytes int) {
	m.mu.Lock()
	defer m.mu.Unlock()

	m.copied.Bytes += int64(bytes)
	m.out.progress(m.copied)
}

func (m *mover) reply(c *gin.Context, moves []*move) (web.Reply, error) {
	results := make([]objectstream.Result, len(moves))
	var deletions []web.Deletion
	for i, one := range moves {
		results[i] = m.resultOf(c, one.Key, one.err)
		if results[i].Copy = one.copy; one.copy != nil {
			deletions = append(deletions, deletionOf(m.fromID, one.Key, wire.AsError(one.deletion)))
		}
	}
	web.NoteDeletions(c, deletions)

	if m.out.begun {
		c.Set(web.Changed, true)
		return web.Reply{Written: true}, m.out.write(wire.BackupLine[objectstream.Results]{Result: &objectstream.Results{Results: results}})
	}
	return replyWithResults(c, results)
}
