package state

import (
	"slices"

	"github.com/framedb/framedb/client/wire"
)

// MoveBucket begins, advances or ends the move of a bucket with one copy. It applies only if the move is still
// in the stage that began at StageIndex, which is 0 without a move. The step from wire.MovePaused to
// wire.MoveChecking gives the bucket to the new node, as AdoptBucket does. It needs data format 13.
//
// Result: none. Errors: ErrNotFound, ErrConflict (the bucket or its move has changed), those of AdoptBucket.
type MoveBucket struct {
	ID          wire.FrameDBID `json:"framedb_id"`
	CreateIndex uint64         `json:"create_index"`
	StageIndex  uint64         `json:"stage_index,omitempty"`
	// Move is nil to end the move.
	Move *wire.BucketMove `json:"move,omitempty"`
}

// Type implements Command.
func (MoveBucket) Type() CommandType { return "bucket.move" }

// NextMove returns the command that gives a bucket's move another stage or reason.
func NextMove(p *wire.PersistentInstance, stage wire.MoveStage, reason string) MoveBucket {
	next := *p.Move
	next.Stage, next.Reason = stage, reason
	return MoveBucket{ID: p.ID, CreateIndex: p.CreateIndex, StageIndex: p.Move.StageIndex, Move: &next}
}

func (c MoveBucket) apply(t *tx) (any, error) {
	old, err := t.openStorage(c.ID)
	if err != nil {
		return nil, err
	}

	var was wire.BucketMove
	if old.Move != nil {
		was = *old.Move
	}
	if old.CreateIndex != c.CreateIndex || was.StageIndex != c.StageIndex || !old.Layout().IsBucket() || old.Layout().HasCopies {
		return nil, wire.Errorf(wire.CodeConflict, "bucket %q has just changed: look at framedb bucket list, and try again", c.ID)
	}

	if c.Move != nil && c.Move.Stage == wire.MoveChecking && was.Stage == wire.MovePaused {
		if old, err = t.switchNode(old); err != nil {
			return nil, err
		}
	}

	row := *old
	row.Move = nil
	if c.Move != nil {
		row.Move = new(*c.Move)
		if c.Move.Stage != was.Stage || c.Move.To != was.To {
			row.Move.StageIndex = t.index
		}
	}
	if row.Move.IsPaused() != old.Move.IsPaused() {
		row.Generation++ // the owner acts at once
	}

	t.putStorage(&row)
	return nil, nil
}

// switchNode lets the new node adopt its copy of the folder. The links keep their nodes.
func (t *tx) switchNode(old *wire.PersistentInstance) (*wire.PersistentInstance, error) {
	bodies := *old.Bodies
	bodies.Node = old.Move.To

	adopt := AdoptBucket{ID: old.ID, Spec: old.StorageSpec, Links: slices.Clone(old.Links), Adoption: wire.AdoptionAsIs, Replaces: old.CreateIndex}
	adopt.Spec.Bodies, adopt.Spec.NodeTag = &bodies, old.Move.NodeTag
	if secret, found := t.Secret(old.ID); found {
		adopt.Password = secret.Password
	}

	if old.Move.Single {
		bodies.Set = ""
		for i := range adopt.Links {
			adopt.Links[i].OfSet = false
		}
	}

	adopted, err := adopt.apply(t)
	if err != nil {
		return nil, err
	}
	return adopted.(*wire.PersistentInstance), nil
}
