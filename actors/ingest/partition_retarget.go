package ingest

import (
	"context"
	"strings"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/shell"
)

// absentStorer is a Destination that can take the frames of another persistent instance.
type absentStorer interface {
	// StoreAbsent is [Storage.StoreAbsent].
	StoreAbsent(ctx context.Context, batch frames.Lane) ([]frames.Stored, error)
}

// targetIn returns the partition's own target, or else the persistent instance that has replaced it.
// Frames never change between memory and storage, because only memory has reference counts.
func (p *partition) targetIn(route *Route) (Target, bool) {
	for _, t := range route.Targets {
		if t.Name == p.key.target {
			return t, true
		}
	}

	_, wasPersistent := p.key.target.persistent()
	for _, t := range route.Targets {
		if _, takesOver := t.Destination.(absentStorer); wasPersistent && t.Storage && takesOver {
			return t, true
		}
	}
	return Target{}, false
}

// persistent is the inverse of OfFrameDB.
func (n TargetName) persistent() (id string, ok bool) {
	return strings.CutPrefix(string(n), string(OfFrameDB("")))
}

// storeAt stores a batch at a result of targetIn. A replacement gets the source's newer frames from
// another partition meanwhile, so this partition must overwrite nothing there.
func (p *partition) storeAt(ctx context.Context, t *Target, batch frames.Lane, opts frames.PutOptions, mayPause bool) ([]frames.Stored, error) {
	if to, ok := t.Destination.(absentStorer); ok && t.Name != p.key.target {
		stored, err := to.StoreAbsent(ctx, batch)
		if isPermanent(err) {
			// The previous target may have other limits. With this code, a drain keeps the frame as a dead letter.
			err = wire.Errorf(wire.CodePrecondition, "%s refuses the frame: %v", t.Name, err)
		}
		return stored, err
	}
	return p.storeShared(ctx, t, batch, opts, mayPause)
}

// strandedError says how to store or discard the frames of a partition that has no target.
func (p *partition) strandedError() error {
	tag := strings.TrimPrefix(string(p.key.target), string(OfTag("")))
	remedy := "map the source to the node tag " + tag + " again, with no target in its ingestion"
	if id, wasPersistent := p.key.target.persistent(); wasPersistent {
		remedy = "make " + id + " or another persistent instance the target of its ingestion"
	}

	if p.service.hasSpool() {
		remedy += "; to discard them, stop the agent and delete " + shell.Join(spoolOf(p.service.cfg.SpoolDir, p.key))
	}
	return wire.Errorf(wire.CodeNotFound,
		"source %q does not write to %s any more: to store its waiting frames, %s", p.key.source, p.key.target, remedy)
}
