package reststore

import (
	"context"
	"errors"
	"net/http"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/transfer/objectstream"
)

// Move asks the agent to move objects of this instance, and returns a result for each. cond applies to the new keys.
// progress is as in CopyWithProgress, but must not be nil.
//
// Errors: those of objects.Store that concern all objects.
func (b *Backend) Move(ctx context.Context, moves objectstream.Moves, cond objects.Condition, progress func(n int64)) ([]objectstream.Result, error) {
	res, err := b.post(ctx, "move-many", moves, func(h http.Header) {
		setCondition(h, cond)
		h.Set("Accept", wire.MediaLines)
	})
	if errors.Is(err, errNoAnswer) && !neverSent(err) {
		return nil, unknown(err)
	} else if err != nil {
		return nil, err
	}

	if !strings.HasPrefix(res.Header.Get("Content-Type"), wire.MediaLines) {
		answer, err := resultsOf(res, len(moves.Moves))
		return answer.Results, err
	}

	defer res.Body.Close()
	answer, err := followCopy[objectstream.Results](res.Body, progress)
	if err != nil {
		return nil, err
	}
	return answer.Results, checkResults(answer, len(moves.Moves))
}
