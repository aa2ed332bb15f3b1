package client

import (
	"context"
	"net/http"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Redo deletes the results of some inputs, so that the next run computes them again. The keys are those of
// [Job.Results]. Without keys, it deletes nothing.
//
// Errors: ErrNotFound with Field "keys" (one is not an input, and nothing was changed).
func (j *Job) Redo(ctx context.Context, keys ...objects.Key) (wire.ChangedJob, error) {
	var redo wire.RedoJob
	for _, key := range keys {
		redo.Keys = append(redo.Keys, j.directory+string(key))
	}
	return j.redo(ctx, redo)
}

// RedoAll is like [Job.Redo], for all inputs.
func (j *Job) RedoAll(ctx context.Context) (wire.ChangedJob, error) {
	return j.redo(ctx, wire.RedoJob{All: true})
}

func (j *Job) redo(ctx context.Context, redo wire.RedoJob) (wire.ChangedJob, error) {
	return doJSON[wire.ChangedJob](ctx, j.client, j.request(http.MethodPost).sub("redo").json(redo))
}
