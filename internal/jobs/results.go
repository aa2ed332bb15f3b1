package jobs

import (
	"cmp"
	"context"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// resultsPageBytes bounds the small results that are read together.
const resultsPageBytes = 2 << 20

// ResultsQuery says which results a reader wants.
type ResultsQuery struct {
	Selection wire.JobSelection
	// After is empty, or "BUCKET/KEY" of the last item that the caller has.
	After string
	// Partial adds the partial results of the inputs that have no whole one.
	Partial bool
	// MissingInputs adds the results whose inputs are gone.
	MissingInputs bool
	// NoScan takes a directory as its latest scan has seen it.
	NoScan bool
	// Inputs, if not empty, says which items get their jobwire.Input. Key then restricts them to one input.
	Inputs WantedInputs
	Key    string
}

// Results calls f for each result of the chosen inputs and the present version, bucket by bucket and in the order
// of the keys. Each message is an item, whose key is that of the result. The last message is an end, whose progress
// counts the inputs without a result, and the results without a file, after the query's position.
// A directory is scanned before the first item.
//
// Errors: those of Status, and f's. If a bucket of a set does not answer, the results end there with
// an error. Otherwise a caller that goes on after its last item would skip that bucket.
func (s *Service) Results(ctx context.Context, id ID, scope Scope, query ResultsQuery, f func(*jobwire.Message) error) error {
	chosen, position := query.Selection, query.After
	if err := cmp.Or(checkSelection(chosen), query.Inputs.validate()); err != nil {
		return err
	}

	job, err := s.load(ctx, id)
	if err != nil {
		return err
	}
	job.definition.JobSelection = chosen

	lastBucket, lastKey, _ := strings.Cut(position, "/")
	name, lastInput, isWhole := jobwire.SplitResult(lastKey)
	if !isWhole {
		name, lastInput, _ = jobwire.SplitPartial(lastKey)
	}
	if position != "" && name != id.Name {
		return wire.InField("after", wire.Errorf(wire.CodeInvalidArgument, "%.400q is not a result of this job: give BUCKET/KEY of the last item", position))
	}

	var scanError string
	isOnDirectory := s.isOnDirectory(job)
	if isOnDirectory && position == "" && !query.NoScan {
		if scanError, err = s.scanDirectory(ctx, job); err != nil {
			return err
		}
		if scanError != "" && scope.Narrow { // it sees no origins
			scanError = "a token for all sources shows why"
		}
	}

	var missing, gone int64
	var earlier lack
	mixed := &mixture{definition: &job.definition}
	gap := slices.IndexFunc(job.unreachable, func(bucket wire.FrameDBID) bool { return string(bucket) >= lastBucket })
	for _, member := range job.members {
		if gap >= 0 && member.ID > job.unreachable[gap] {
			break
		}

		sel := s.selectionOf(job, member, scope)
		sel.missing, sel.withPartial = &missing, query.Partial
		sel.earlier, sel.comparison = &earlier, sel.bucket.compareIfPossible()
		sel.mixture = mixed
		if string(member.ID) < lastBucket {
			continue
		} else if string(member.ID) == lastBucket {
			sel.from = after(objects.Key(lastInput))
		}

		read := selection.readResults
		if query.Inputs != "" {
			read = (&inputReader{member: member, wanted: query.Inputs}).read
			sel.within = job.definition.inputKey(query.Key)
		}

		findsOrphans := isOnDirectory || (query.MissingInputs && !job.definition.isOnRecordings())
		if findsOrphans && sel.within == "" {
			if sel.gone, err = sel.newOrphanFinder(ctx, query.MissingInputs, &gone); err != nil {
				return err
			}
		}
		if err := sel.sendResults(ctx, read, f); err != nil {
			return err
		}
	}

	if gap >= 0 {
		return job.incomplete("the results are incomplete (to read one bucket of the set, give its name)")
	}

	progress := &wire.JobProgress{Left: missing, MissingInputs: gone, ScanError: scanError}
	earlier.addTo(progress)
	return f(&jobwire.Message{Op: jobwire.OpEnd, Progress: progress, Mixture: mixed.summary()})
}

type pageReader func(selection, context.Context, chan<- []*jobwire.Message) error

// sendResults reads the next page while the caller takes one. Each needs about as long as the other.
func (s selection) sendResults(ctx context.Context, read pageReader, f func(*jobwire.Message) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()

	pages := make(chan []*jobwire.Message)
	var readErr, sendErr error
	go func() {
		defer close(pages)
		defer s.bucket.service.contain(ID{Bucket: s.bucket.id, Name: s.definition.Name}, func() {
			readErr = wire.Errorf(wire.CodeInternal, "the results could not be read: see the agent's log")
		})
		readErr = read(s, ctx, pages)
	}()

	for page := range pages {
		if sendErr == nil {
			sendErr = sendAll(page, f)
		}
		if sendErr != nil {
			cancel()
		}
	}
	return cmp.Or(sendErr, readErr)
}

func sendAll(messages []*jobwire.Message, f func(*jobwire.Message) error) error {
	for _, m := range messages {
		if err := f(m); err != nil {
			return err
		}
	}
	return nil
}

func (s selection) readResults(ctx context.Context, pages chan<- []*jobwire.Message) error {
	var page []*bodies.Entry
	var inline int64
	flush := func() error {
		items, err := s.bucket.itemsOf(ctx, page, false)
		pages <- items
		page, inline = nil, 0
		return err
	}

	results := s.results
	if s.definition.isOnRecordings() {
		results = s.keptResults
	}

	for result, err := range results(ctx) {
		if err != nil {
			return err
		}

		s.mixture.add(result)
		page = append(page, result)
		if !result.HasBody {
			inline += result.Size
		}
		if len(page) < pageSize && inline < resultsPageBytes {
			continue
		}

		if err := flush(); err != nil {
			return err
		}
	}
	return flush()
}

// itemsOf returns a message for each object, with the bytes of the small ones.
func (b bucket) itemsOf(ctx context.Context, page []*bodies.Entry, withMeta bool) (items []*jobwire.Message, err error) {
	sums := map[objects.Key]objects.Sum{}
	for _, result := range page {
		if !result.HasBody {
			sums[result.Key] = result.Sum
		}
	}
	small, err := b.readSmall(ctx, sums)
	if err != nil {
		return nil, err
	}

	for _, result := range page {
		data, isInline := small[result.Key]
		item := &jobwire.Item{
			Bucket: b.id, Key: string(result.Key), Size: result.Size, Checksum: result.Sum.String(), ContentType: result.ContentType, Inline: isInline,
		}
		if withMeta {
			item.User = result.User
		}
		items = append(items, &jobwire.Message{Op: jobwire.OpItem, Item: item, Data: data})
	}
	return items, nil
}
