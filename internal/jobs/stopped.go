package jobs

import (
	"context"
	"errors"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/persistent/keysource"
)

// maxStopCause bounds the part of definition.Stopped that comes from the function.
const maxStopCause = 300

// NoteStop keeps the cause in the definition, because the coordinator ends with its last worker. The worker
// learns the cause anyway, so a bucket that does not take it is no error.
func (w *workerControl) NoteStop(ctx context.Context, reason string, last wire.JobFailure) {
	// Any token may read a definition, but not what concerns another token's source.
	if _, hasSource := keysource.Of(objects.Key(last.Key)); !hasSource && last.Message != "" {
		firstLine, _, _ := strings.Cut(last.Message, "\n")
		reason += ". Its last error: " + notes.Clip(firstLine, maxStopCause)
	}

	ctx, cancel := context.WithTimeout(ctx, memberTimeout)
	defer cancel()

	members, _ := w.service.Members(w.Job.Bucket)
	eachMember(ctx, members, func(ctx context.Context, i int) {
		w.service.bucket(members[i].ID).noteStop(ctx, w.definition, reason)
	})
}

func (c *coordinator) hasStoppedWorker() bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	return c.hasStopped
}

func (b bucket) noteStop(ctx context.Context, of *definition, cause string) {
	for {
		stored, err := b.definition(ctx, of.Name)
		if err != nil || stored.Version != of.Version || stored.Stopped == cause {
			return
		}

		stored.Stopped = cause
		if err := b.swapDefinition(ctx, stored.definition, stored.name); !errors.Is(err, wire.ErrPrecondition) {
			return
		}
	}
}
