package jobs

import (
	"context"
	"slices"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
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
	if d.isOnRecordings() {
		return wire.InField("checkpoint_dir", wire.Errorf(wire.CodeInvalidArgument, "it does not serve recordings: leave it out"))
	}

	d.Checkpointed = []string{d.Version}
	return nil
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

// The values of AnswersQuery.Of.
const (
	ofInputs  = "inputs"  // all inputs, also without answers
	ofSources = "sources" // the objects in the folder of the chain's first step, without results
)

// AnswersQuery chooses the items of Answers. The default is each input that has answers.
type AnswersQuery struct {
	// Key, if not empty, chooses that input, also without answers.
	Key string
	// Of is empty, "inputs" or "sources".
	Of string
	// Scan lets the links of the folder be scanned first.
	Scan bool
}

// Answers calls f with an item for each chosen input, and then with an end. An item has its Result, whose bytes are
// the message's if it is inline. Linked files have their Content where the caller needs it to find their checkpoints.
// An input with rows or frames has Parts, and comes twice if it has a whole and a partial result.
//
// Errors: those of Status, and f's; ErrInvalidArgument; ErrUnavailable if a linked file must be read and cannot be.
func (s *Service) Answers(ctx context.Context, id ID, scope Scope, query AnswersQuery, f func(*jobwire.Message) error) error {
	if !slices.Contains([]string{"", ofInputs, ofSources}, query.Of) {
		return wire.InField("of", wire.Errorf(wire.CodeInvalidArgument, "%.40q is unknown: give inputs or sources", query.Of))
	}
	job, err := s.loadAll(ctx, id)
	if err != nil {
		return err
	}

	for _, member := range job.members {
		sel := s.selectionOf(job, member, scope)
		sel.within, sel.comparison = job.definition.inputKey(query.Key), sel.bucket.compareIfPossible()

		folder, err := sel.bucket.sourceFolder(ctx, sel.definition)
		if err == nil && query.Scan {
			s.cfg.Links.Scan(ctx, member.ID, scanOfFiles(folder, scope.Files), nil) // a link that is unavailable keeps its listing
		}

		if err == nil && query.Of == ofSources {
			err = sel.sendSources(ctx, folder, f)
		} else if err == nil {
			err = sel.sendAnswers(ctx, member, query.Of == ofInputs || query.Key != "", f)
		}
		if err != nil {
			return err
		}
	}
	return f(&jobwire.Message{Op: jobwire.OpEnd})
}

func (s selection) sendSources(ctx context.Context, folder string, f func(*jobwire.Message) error) error {
	first := selection{bucket: s.bucket, definition: &definition{Folder: folder}, scope: s.scope}

	for source, err := range first.folder(ctx) {
		if err == nil && s.scope.Allows(source.Key) {
			err = f(&jobwire.Message{Op: jobwire.OpItem, Item: &jobwire.Item{Bucket: s.bucket.id, Key: string(source.Key)}})
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// answersLister has what differs between whole files and parts.
type answersLister interface {
	// choose returns no pair for an input without answers. It takes the inputs in the order of their keys.
	choose(ctx context.Context, p pair) ([]pair, error)
	// fileToRead returns the linked file whose checksum the caller needs and nobody has recorded, or nil.
	fileToRead(p pair) *bodies.Entry
	// describe follows the reading of that file.
	describe(p pair) (item *jobwire.Item, hasResult bool)
}

func (s selection) newAnswersLister(ctx context.Context, member *wire.PersistentInstance, takesAll bool) (answersLister, error) {
	if s.definition.Parts || s.definition.Frames != nil {
		return s.newPartsLister(ctx, member)
	}
	return filesLister{definition: s.definition, member: member, takesAll: takesAll}, nil
}

// sendAnswers also sends the inputs without answers if takesAll is true.
func (s selection) sendAnswers(ctx context.Context, member *wire.PersistentInstance, takesAll bool, f func(*jobwire.Message) error) error {
	lister, err := s.newAnswersLister(ctx, member, takesAll)
	if err != nil {
		return err
	}

	var page []pair
	var size int64
	flush := func() error {
		messages, err := s.describeAnswers(ctx, member, lister, page)
		if err != nil {
			return err
		}

		page, size = nil, 0
		return sendAll(messages, f)
	}

	err = s.pairs(ctx, func(p pair) error {
		if s.within != "" && string(p.input.Key) != s.within {
			return nil
		}

		chosen, err := lister.choose(ctx, p)
		if chosen == nil && takesAll {
			chosen = []pair{{input: p.input}}
		}
		for _, p := range chosen {
			page = append(page, p)
			if p.result != nil && !p.result.HasBody {
				size += p.result.Size
			}
		}

		if err != nil || (len(page) < pageSize-1 && size < resultsPageBytes) {
			return err
		}
		return flush()
	})
	if err != nil {
		return err
	}
	return flush()
}

func (s selection) describeAnswers(
	ctx context.Context, member *wire.PersistentInstance, lister answersLister, page []pair,
) ([]*jobwire.Message, error) {
	var results, unread []*bodies.Entry
	for _, p := range page {
		if p.result != nil {
			results = append(results, p.result)
		}
		if file := lister.fileToRead(p); file != nil {
			unread = append(unread, file)
		}
	}

	described, err := s.bucket.itemsOf(ctx, results, true)
	if err == nil && unread != nil {
		err = s.bucket.service.cfg.Links.AddContents(ctx, s.bucket.id, slices.Compact(unread))
	}
	if err != nil {
		return nil, err
	}

	var messages []*jobwire.Message
	for _, p := range page {
		item, hasResult := lister.describe(p)
		m := &jobwire.Message{Op: jobwire.OpItem, Item: item}
		if p.input.Source != nil {
			item.Source = session.ItemOf(new(taskOfObject(member, p.input.Source)))
		}

		if hasResult {
			item.Result, m.Data = described[0].Item, described[0].Data
		}
		if p.result != nil {
			described = described[1:]
		}
		messages = append(messages, m)
	}
	return messages, nil
}

// filesLister is the answersLister for whole files. A label says itself what its answer is for, so a result
// with a label may be outdated.
type filesLister struct {
	definition *definition
	member     *wire.PersistentInstance
	takesAll   bool
}

func (l filesLister) choose(_ context.Context, p pair) ([]pair, error) {
	hasLabel := l.definition.isOfVersion(p.result) && p.result.User[metaAnswer] != ""
	if hasLabel || l.definition.isCurrent(p.result, p.input) {
		return []pair{p}, nil
	}
	return nil, nil
}

func (l filesLister) fileToRead(p pair) *bodies.Entry {
	file := p.input
	if p.input.Source != nil || l.definition.isCurrent(p.result, p.input) {
		file = sourceOf(p)
	}

	isNeeded := l.takesAll || (p.result.User[metaAnswer] == "" && (file == p.input || dependsOnSource(p.result, p.input)))
	if isNeeded && file.Linked && file.Content == (objects.Sum{}) {
		return file
	}
	return nil
}

func (l filesLister) describe(p pair) (item *jobwire.Item, hasResult bool) {
	// The checksum that has just been read may show that the result is for other bytes.
	hasResult = p.result != nil && (p.result.User[metaAnswer] != "" || hasBasis(p.result, p.input))
	return session.ItemOf(new(taskOfObject(l.member, p.input))), hasResult
}
