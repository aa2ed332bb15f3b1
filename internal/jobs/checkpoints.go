package jobs

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/feature"
	"github.com/framedb/framedb/internal/jobs/jobwire"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/storage/bodies"
)

// A worker may also keep its answers in a checkpoint directory, which the agent never sees. The agent gives it true
// checksums, records its label for each answer, and refuses to delete results that the directory would bring back.

const (
	metaAnswer = "job-answer" // of a result: jobwire.Message.Answer
	// segmentSuffix ends the names of that directory's files, which are no job's inputs.
	segmentSuffix = ".framedb-checkpoints"
)

func (d *definition) hasCheckpoints(version string) bool {
	return slices.Contains(d.Checkpointed, version)
}

// addCheckpoints marks the job's version if a worker's definition has that mark.
func (d *definition) addCheckpoints(wanted *definition) {
	if wanted.hasCheckpoints(d.Version) && !d.hasCheckpoints(d.Version) {
		d.Checkpointed = append(slices.Clone(d.Checkpointed), d.Version)
		d.Checkpointed = d.Checkpointed[max(len(d.Checkpointed)-maxFormer, 0):]
	}
}

// allowCheckpoints marks a worker's definition if its hello has a checkpoint directory.
func (s *Service) allowCheckpoints(d *definition, hello *jobwire.Hello) error {
	if !hello.CheckpointDir {
		return nil
	}
	if hello.Rows || hello.Frames != nil {
		return errCheckpointsOfParts()
	}

	d.Checkpointed = []string{d.Version}
	return s.cfg.Features.Require(feature.Checkpoints, "checkpoint_dir", "checkpoint_dir")
}

// CheckNoCheckpoints refuses a caller that would delete results, and does not have the job's checkpoint directory.
//
// Errors: those of Status; ErrConflict with Field "checkpoint_dir".
func (s *Service) CheckNoCheckpoints(ctx context.Context, id ID) error {
	job, err := s.load(ctx, id)
	if err != nil || len(job.definition.Checkpointed) == 0 {
		return err
	}

	return wire.InField("checkpoint_dir", wire.Errorf(wire.CodeConflict,
		"job %s has checkpoints, which would bring its results back: call redo or remove in Python, with the job's checkpoint_dir. "+
			"If that directory is lost, give an empty one", id.Name))
}

// Answers calls f with an item for each input that has a result, and then with an end. If key is not empty, it
// takes only that input, also without a result. An item has its Result, whose bytes are the message's if it is
// inline. Linked files have their Content, unless their result has a label that makes it unnecessary.
//
// Errors: those of Status, and f's; ErrUnavailable if a linked file must be read and cannot be.
func (s *Service) Answers(ctx context.Context, id ID, scope Scope, key string, f func(*jobwire.Message) error) error {
	job, err := s.loadAll(ctx, id)
	if err != nil {
		return err
	}
	if job.definition.Parts || job.definition.Frames != nil {
		return errCheckpointsOfParts()
	}

	for _, member := range job.members {
		sel := s.selectionOf(job, member, scope)
		sel.within, sel.comparison = job.definition.inputKey(key), sel.bucket.compareIfPossible()

		if err := sel.sendAnswers(ctx, member, f); err != nil {
			return err
		}
	}
	return f(&jobwire.Message{Op: jobwire.OpEnd})
}

func errCheckpointsOfParts() error {
	return wire.InField("checkpoint_dir", wire.Errorf(wire.CodeInvalidArgument, "it serves only jobs on whole files: leave it out for rows and frames"))
}

func (s selection) sendAnswers(ctx context.Context, member *wire.PersistentInstance, f func(*jobwire.Message) error) error {
	var page []pair
	var size int64
	flush := func() error {
		messages, err := s.describeAnswers(ctx, member, page)
		if err != nil {
			return err
		}

		page, size = nil, 0
		return sendAll(messages, f)
	}

	err := s.pairs(ctx, func(p pair) error {
		// A label says itself what its answer is for, so that result may be outdated.
		hasLabel := s.definition.isOfVersion(p.result) && p.result.User[metaAnswer] != ""
		if !hasLabel && !s.definition.isCurrent(p.result, p.input) {
			p.result = nil
		}

		if string(p.input.Key) == s.within || (s.within == "" && p.result != nil) {
			page = append(page, p)
		}
		if p.result != nil && !p.result.HasBody {
			size += p.result.Size
		}

		if len(page) < pageSize && size < resultsPageBytes {
			return nil
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

func (s selection) describeAnswers(ctx context.Context, member *wire.PersistentInstance, page []pair) ([]*jobwire.Message, error) {
	var results, unread []*bodies.Entry
	for _, p := range page {
		if p.result != nil {
			results = append(results, p.result)
		}
		if file := s.fileToRead(p); file != nil {
			unread = append(unread, file)
		}
	}

	described, err := s.bucket.itemsOf(ctx, results, true)
	if err == nil && unread != nil {
		err = s.bucket.service.cfg.Links.AddContents(ctx, s.bucket.id, unread)
	}
	if err != nil {
		return nil, err
	}

	var messages []*jobwire.Message
	for _, p := range page {
		m := &jobwire.Message{Op: jobwire.OpItem, Item: session.ItemOf(new(taskOfObject(member, p.input)))}
		if p.input.Source != nil {
			m.Item.Source = session.ItemOf(new(taskOfObject(member, p.input.Source)))
		}

		if p.result != nil {
			// The checksum that has just been read may show that the result is for other bytes.
			if p.result.User[metaAnswer] != "" || hasBasis(p.result, p.input) {
				m.Item.Result, m.Data = described[0].Item, described[0].Data
			}
			described = described[1:]
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// fileToRead returns the linked file whose checksum the caller needs and nobody has recorded, or nil.
func (s selection) fileToRead(p pair) *bodies.Entry {
	file := p.input
	if p.input.Source != nil || s.definition.isCurrent(p.result, p.input) {
		file = sourceOf(p)
	}

	isNeeded := s.within != "" || (p.result.User[metaAnswer] == "" && (file == p.input || dependsOnSource(p.result, p.input)))
	if isNeeded && file.Linked && file.Content == (objects.Sum{}) {
		return file
	}
	return nil
}
