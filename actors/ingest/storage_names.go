package ingest

import (
	"context"
	"encoding/hex"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/actors/task"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

// Each agent, and each of its starts, gives a frame with an ID another name. So a hidden object
// keeps the first name of each token, and a retry is stored under that name. The object is
// written before the frame, so that a crash between the two leaves no frame that is unknown.
const (
	tokenFolder    = "frame-tokens/"
	tokenTTL       = 10 * time.Minute // as in a cluster
	maxNameSize    = 1024
	parallelTokens = 32
)

// withFirstNames returns the frames with the names of their first attempts.
func (s *Storage) withFirstNames(ctx context.Context, all []frames.LaneFrame) ([]frames.LaneFrame, error) {
	named := slices.Clone(all)

	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	// The database commits concurrent small puts together.
	var group task.Group
	group.SetLimit(parallelTokens)
	for i, f := range all {
		if f.Token == (frames.FrameToken{}) || f.Token == framewrite.NoToken() {
			continue
		}
		group.Go(func() {
			if err := s.takeFirstName(ctx, &named[i]); err != nil {
				fail(err)
			}
		})
	}

	group.Wait()
	return named, context.Cause(ctx)
}

// takeFirstName notes the name of a frame, or renames the frame if its token has a name already.
func (s *Storage) takeFirstName(ctx context.Context, f *frames.LaneFrame) error {
	hidden, key := s.store.Hidden(), objects.Key(tokenFolder+hex.EncodeToString(f.Token[:]))
	first := []byte(f.Frame)

	_, err := hidden.Put(ctx, key, strings.NewReader(f.Frame), objects.PutOptions{TTL: tokenTTL, Condition: objects.Condition{IfAbsent: true}})
	if errors.Is(err, wire.ErrPrecondition) {
		first, _, err = hidden.ReadAll(ctx, key, maxNameSize)
	}

	switch wire.CodeOf(err) {
	case wire.CodeNotFound, wire.CodeCorrupt, wire.CodeForbidden:
		return nil // a second copy is better than none
	}
	if err != nil {
		return err
	}

	f.Pairs = slices.Clone(f.Pairs)
	for i := range f.Pairs {
		f.Pairs[i].Key = string(first) + strings.TrimPrefix(f.Pairs[i].Key, f.Frame)
	}
	f.Frame = string(first)
	return nil
}
