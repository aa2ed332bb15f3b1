package membership

import (
	"context"
	"slices"

	"github.com/framedb/framedb/internal/memory/groupstore"
)

// updates is what a cluster has yet to learn about a consumer's frames. It may be sent
// repeatedly, as long as the consumer takes no frames in between.
type updates struct {
	acks    []groupstore.Mark
	returns map[groupstore.Return][]groupstore.Mark
	// With uncertain, Redis may assign frames to the consumer that it does not hold. All that are
	// not in held go back.
	uncertain bool
	held      []groupstore.Mark
	// With revoke, Redis may have a credit. A frame that it delivered against revoked goes back.
	revoke  bool
	revoked groupstore.Credit
}

// hasUpdates reports whether the program has finished frames of which the cluster does not know.
func (s *machine) hasUpdates() bool {
	return len(s.acks)+len(s.returns)+len(s.forwards) > 0
}

// beginUpdates returns the updates to send. endUpdates must follow.
func (s *machine) beginUpdates() updates {
	if s.uncertain {
		s.credit.revoke()
	}

	u := updates{
		acks:      slices.Clone(s.acks),
		returns:   map[groupstore.Return][]groupstore.Mark{},
		uncertain: s.uncertain && !s.mustLeave(), // the frames of an expired membership were forgotten, but they are at fault
		revoke:    s.credit.revoked != 0 || (s.uncertain && s.credit.last > 0),
		revoked:   s.credit.revoked,
	}
	for mark, ret := range s.returns {
		u.returns[ret] = append(u.returns[ret], mark)
	}
	if u.uncertain {
		for _, h := range s.held {
			u.held = append(u.held, h.Mark)
		}
	}
	s.uncertain = false

	return u
}

// endUpdates forgets the updates that Redis has got. Those that were noted during the calls stay
// for the next time.
func (s *machine) endUpdates(sent updates, err error) {
	if err != nil {
		s.uncertain = true
		return
	}

	s.acks = slices.Delete(s.acks, 0, len(sent.acks))
	for _, marks := range sent.returns {
		for _, mark := range marks {
			delete(s.returns, mark)
		}
	}
	if s.credit.revoked == sent.revoked {
		s.credit.revoked = 0
	}
}

func (u updates) send(ctx context.Context, to store, me groupstore.Consumer) error {
	if u.revoke { // first, so that no frame is pushed between the steps
		if err := to.RevokeCredit(ctx, me, u.revoked); err != nil {
			return err
		}
	}
	if len(u.acks) > 0 {
		if _, err := to.EndFrames(ctx, me, groupstore.Acknowledged, u.acks); err != nil {
			return err
		}
	}
	for ret, marks := range u.returns {
		if _, err := to.ReturnFrames(ctx, me, marks, ret); err != nil {
			return err
		}
	}
	if !u.uncertain {
		return nil
	}
	_, err := to.ReturnUnknown(ctx, me, u.held)
	return err
}
