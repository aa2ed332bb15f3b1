package jobs

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/session"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// partsLister shows a caller with a checkpoint directory where the answers for rows or frames are.
type partsLister struct {
	selection
	member *wire.PersistentInstance
	// hasSaved is by the savedPrefix of an input.
	hasSaved map[string]bool
	partials cursor
}

func (s selection) newPartsLister(ctx context.Context, member *wire.PersistentInstance) (*partsLister, error) {
	d := s.definition
	l := &partsLister{selection: s, member: member, hasSaved: map[string]bool{}}
	l.partials = cursor{bucket: s.bucket, prefix: jobwire.PartialFolder(d.Name)}

	folder := jobwire.SavedFolder(d.Name)
	if s.within != "" {
		folder = savedPrefix(d.Name, objects.Key(s.within))
	}

	for entry, err := range s.bucket.objects(ctx, folder, "", nil) {
		if err != nil {
			return nil, err
		}
		if d.isOfVersion(entry) {
			l.hasSaved[ownerOfParts(d.Name, entry.Key)] = true
		}
	}
	return l, nil
}

// choose gives an input with each of its results. An outdated one counts, because it still has answers for rows.
func (l *partsLister) choose(ctx context.Context, p pair) (chosen []pair, err error) {
	d := l.definition
	partial, err := l.partials.find(ctx, string(partialKey(d.Name, p.input.Key)))

	for _, result := range []*bodies.Entry{p.result, partial} {
		if d.isOfVersion(result) {
			chosen = append(chosen, pair{p.input, result})
		}
	}
	if chosen == nil && l.hasSaved[savedPrefix(d.Name, p.input.Key)] {
		chosen = []pair{{input: p.input}}
	}
	return chosen, err
}

// fileToRead returns the linked video whose checksum nobody has recorded, or nil. A single table
// counts too, because the caller looks for the answers of its rows.
func (l *partsLister) fileToRead(p pair) *bodies.Entry {
	if l.definition.isCurrent(p.result, p.input) {
		sourceOf(p) // it takes the checksum from the result
	}

	if (l.definition.Frames != nil || l.within != "") && p.input.Linked && p.input.Content == (objects.Sum{}) {
		return p.input
	}
	return nil
}

func (l *partsLister) describe(p pair) (item *jobwire.Item, hasResult bool) {
	d, task := l.definition, taskOfObject(l.member, p.input)
	parts := &jobwire.Parts{Version: d.Version, Frames: d.Frames}

	if d.isCurrent(p.result, p.input) {
		_, _, parts.Done = jobwire.SplitResult(string(p.result.Key))
	}
	if prefix := savedPrefix(d.Name, p.input.Key); l.hasSaved[prefix] {
		parts.Saved = prefix
		if task.InDirectory && !d.Rows {
			parts.Saved += ctimeInKey(task.Changed)
		}
	}

	item = session.ItemOf(&task)
	item.Parts = parts
	return item, p.result != nil
}
