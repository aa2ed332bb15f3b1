package control

import (
	"context"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/links"
	"github.com/framedb/framedb/raftstore/state"
)

// sharedLinkOf returns the link of a folder if it is shared, or nil. No set has a shared link.
func sharedLinkOf(members []*wire.PersistentInstance, folder string) *wire.Link {
	for _, p := range members {
		for i := range p.Links {
			if l := &p.Links[i]; l.Folder == folder && l.Shared {
				return l
			}
		}
	}
	return nil
}

// overruleTakeover follows cmd, which has changed or removed the shared link former at index.
//
// Another node may be about to take over the former link, and its command would bring back the former settings.
// So this uses up that command's request ID, with one that changes nothing. If the takeover has come between the two,
// it applies cmd again.
func (s *Service) overruleTakeover(ctx context.Context, bucket wire.FrameDBID, former *wire.Link, cmd state.Command, index uint64) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), proposeTimeout)
	defer cancel()

	takeover, err := s.cfg.Store.Propose(ctx, links.TakeoverID(bucket, former.ModifyIndex), state.RemoveLink{Bucket: bucket})
	switch {
	case err == nil && takeover.Index > index:
		repeated, err := s.cfg.Store.Propose(ctx, "", cmd)
		if err == nil {
			s.catchUp(ctx, repeated.Index)
		}
		return err
	case err == nil, takeover.Err != nil:
		return nil
	}
	return wire.Errorf(wire.CodeOutcomeUnknown, "the link was changed, but a takeover by another node may undo that: repeat the command (%v)", err)
}
