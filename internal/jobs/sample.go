package jobs

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

const (
	maxSample = 10_000
	// sampleReach is how many inputs of a bucket are listed for a sample. That takes about a second.
	sampleReach = 100_000
	// sampleScanTimeout stays well below the 630 s after which a released client gives up.
	sampleScanTimeout = 5 * time.Minute
)

// drawn is an input that may belong to a sample.
type drawn struct {
	bucket bucket
	input  bodies.Entry
	rank   uint64
}

// Sample calls f with an item for some of the inputs that a worker with this hello would have. They are
// those whose keys have the lowest hashes, so two trials get the same ones. An end follows.
// It scans the links of the folder, and stores nothing else.
//
// Errors: those of Members and of the buckets; ErrInvalidArgument; ErrNotFound if there is no input; f's.
func (s *Service) Sample(ctx context.Context, id ID, scope Scope, hello *jobwire.Hello, count int, f func(*jobwire.Message) error) error {
	if count < 1 || count > maxSample {
		return wire.InField("n", wire.Errorf(wire.CodeInvalidArgument, "it is out of range: give 1 to %d", maxSample))
	}
	d, err := definitionOf(id.Name, hello)
	if err != nil {
		return err
	}
	members, err := s.Members(id.Bucket)
	if err != nil {
		return err
	}

	if err := s.allowFiles(id, &d); err != nil {
		return err
	}

	scanning, cancel := context.WithTimeout(ctx, cmp.Or(s.cfg.SampleScanTimeout, sampleScanTimeout))
	defer cancel()

	var sample []drawn
	var otherCase int64
	for _, member := range s.withLiveOwners(members) {
		folder, err := s.bucket(member.ID).sourceFolder(ctx, &d)
		if err != nil {
			return err
		}

		// A link that is unavailable keeps its listing, and a read of its files says why. A scan that takes too
		// long ends, and the listing has what it has found.
		if _, err := s.cfg.Links.Scan(scanning, member.ID, scanOfFiles(folder, d.files()), nil); err != nil && ctx.Err() != nil {
			return err
		}

		sel := selection{bucket: s.bucket(member.ID), definition: &d, scope: scope, otherCase: &otherCase}
		sel.comparison = sel.bucket.compareIfPossible()
		if sample, err = sel.draw(ctx, sample, count); err != nil {
			return err
		}
	}
	if len(sample) == 0 {
		return s.errNoInputs(id, &d, scope, members, otherCase)
	}

	for _, one := range sample {
		items, err := one.bucket.itemsOf(ctx, []*bodies.Entry{&one.input}, true)
		if err != nil {
			return err
		}

		if source := one.input.Source; source != nil {
			items[0].Item.Source = &jobwire.Item{
				Bucket: one.bucket.id, Key: string(source.Key), Size: source.Size, Checksum: source.Sum.String(),
				ContentType: source.ContentType, User: source.User, Linked: source.Linked,
			}
		}
		if err := sendAll(items, f); err != nil {
			return err
		}
	}
	return f(&jobwire.Message{Op: jobwire.OpEnd})
}

// draw adds inputs to a sample, which is sorted by rank, and keeps the first count of it.
func (s selection) draw(ctx context.Context, sample []drawn, count int) ([]drawn, error) {
	listed := 0
	for input, err := range s.inputs(ctx) {
		if err != nil || listed == sampleReach {
			return sample, err
		}
		listed++

		rank := xxh3.HashString(string(input.Key))
		at, _ := slices.BinarySearchFunc(sample, rank, func(d drawn, rank uint64) int { return cmp.Compare(d.rank, rank) })
		if at < count && !input.Damaged {
			sample = slices.Insert(sample[:min(len(sample), count-1)], at, drawn{s.bucket, *input, rank})
		}
	}
	return sample, nil
}
