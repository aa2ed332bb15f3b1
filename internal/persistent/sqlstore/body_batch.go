package sqlstore

import (
	"bytes"
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/internal/persistent/bodies"
)

// parallelBodies is how many bodies of a batch are written at a time. Those share the syncs of their folder.
const parallelBodies = 16

// bodyBatch has the objects of a SwapAll that need a body. Their bytes are in the buf of each upload.
type bodyBatch []*insertion

// commitWithBodies takes the steps of putBody for several objects at once. commit makes them all visible.
func (b *Backend) commitWithBodies(ctx context.Context, batch bodyBatch, commit func() error) error {
	if len(batch) == 0 {
		return commit()
	}

	var uploads []*upload
	var size int64
	for _, in := range batch {
		uploads = append(uploads, in.body)
		size += in.meta.size
	}
	if _, err := b.beginBodies(ctx, size, uploads...); err != nil {
		return err
	}

	err := batch.write(ctx)
	if err == nil {
		err = commit()
	}

	batch.settle(ctx, err)
	return err
}

func (batch bodyBatch) write(ctx context.Context) error {
	writers, ctx := errgroup.WithContext(ctx)
	writers.SetLimit(parallelBodies)

	for _, in := range batch {
		writers.Go(func() error {
			u := in.body
			var summer bodies.Summer
			summer.Write(u.buf)
			u.sums = summer.Finish()
			u.describeBody(in.meta)

			r := bytes.NewReader(u.buf)
			return u.sendBody(ctx, r, r.Size(), func() bool { return r.Len() < len(u.buf) })
		})
	}
	return writers.Wait()
}

// settle writes the records of a committed batch. After a failure, it hands the bodies to the sweep.
func (batch bodyBatch) settle(ctx context.Context, failure error) {
	var writers errgroup.Group
	writers.SetLimit(parallelBodies)

	for _, in := range batch {
		writers.Go(func() error {
			if failure != nil {
				in.body.abandonBody(ctx, failure)
			} else {
				in.body.writeRecord(ctx, in.meta)
			}
			return nil
		})
	}
	writers.Wait()
}
