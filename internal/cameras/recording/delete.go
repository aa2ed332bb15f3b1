package recording

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Deletion is the whole segments that have a part of a period. Its own Period is all that they cover.
type Deletion struct {
	wire.Period
	Segments int   `json:"segments"`
	Bytes    int64 `json:"bytes"`

	instances []Instance
	found     []Segment
}

// PlanDeletion finds the segments of a source in a period, including those that Find hides.
//
// Errors: ErrNotFound, which names the nearest recording; that of an instance that has not answered.
func PlanDeletion(ctx context.Context, instances []Instance, source wire.SourceID, p wire.Period) (*Deletion, error) {
	instances = slices.Clone(instances)
	for i := range instances {
		instances[i].JobResults = allJobResults
	}

	d := &Deletion{Period: wire.Period{From: endless()}, instances: instances}
	_, err := search(ctx, instances, source, p, func(s Segment) {
		d.From, d.To = minTime(d.From, s.From), maxTime(d.To, s.To)
	})
	if err != nil {
		return nil, err
	}
	if d.To.IsZero() {
		return nil, notFound(ctx, instances, source, p)
	}

	// Segments may overlap, and none that lies within the whole period may stay.
	_, err = search(ctx, instances, source, d.Period, func(s Segment) {
		if !s.From.Before(d.From) && !s.To.After(d.To) {
			d.Segments++
			d.Bytes += s.Bytes
			d.found = append(d.found, s)
		}
	})
	return d, err
}

// Run deletes the segments. After an error, another Deletion of the same period deletes the rest.
func (d *Deletion) Run(ctx context.Context) error {
	for done, s := range d.found {
		at := slices.IndexFunc(d.instances, func(in Instance) bool { return in.ID == s.Instance })
		if err := d.instances[at].delete(ctx, objects.Key(s.Key)); err != nil {
			return fmt.Errorf("only %d of %d segments were deleted: %w", done, d.Segments, err)
		}
	}
	return nil
}

// delete deletes a segment, which may have expired meanwhile.
func (in Instance) delete(ctx context.Context, key objects.Key) error {
	if err := in.Store.Delete(ctx, key, objects.Condition{}); !errors.Is(err, wire.ErrNotFound) {
		return err
	}
	return nil
}
