package filerun

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// sampleBytes at each end of a file are all that a progress file from before data format 14 knows of it.
const sampleBytes = 4 << 10

const progressRemedy = "or remove it to start at the beginning"

// progressFile is the file of --resume, with what it said when this call began.
type progressFile struct {
	journalContent
	journal   journal
	isResumed bool
	format1   *progressRecord // what the file says, if it has that format
	isStale   bool            // the file must be written when the run begins
}

// openProgress reads the file of --resume, if it exists, and compares its options with this call.
// It changes nothing. The caller must close its journal.
func openProgress(o *Options, began time.Time) (*progressFile, error) {
	p := &progressFile{isStale: true}
	p.job = jobRecord{ID: newJobID(o), Options: o.Identity, Times: videoTimes{End: began}}

	err := p.journal.find(o.Resume)
	if err == nil {
		err = p.load(o.Identity)
	}
	if err == nil {
		err = p.journal.checkWritable()
	}
	if err != nil {
		p.journal.unlock()
		return nil, resumeError(err)
	}
	return p, nil
}

func resumeError(err error) error {
	if err != nil {
		return fmt.Errorf("--resume: %w", err)
	}
	return nil
}

// newJobID returns the ID for a new progress file. It is not random, because a writer may be killed
// while it waits for its groups, before the file exists.
func newJobID(o *Options) string {
	host, _ := os.Hostname()
	path, _ := filepath.Abs(o.Resume)
	sum := objects.SumOf(fmt.Appendf(nil, "%q %q %q", host, path, o.Identity))
	return fmt.Sprintf("%x", sum[:])
}

func (p *progressFile) load(identity map[string]string) error {
	text, exists, err := p.journal.read()
	if err != nil || !exists {
		return err
	}

	p.isResumed = true
	if strings.HasPrefix(text, journalPrefix) {
		p.isStale = false
		p.journalContent, err = parseJournal(text)
	} else {
		err = p.loadFormat1(text)
	}
	if err != nil {
		return wire.Errorf(wire.CodeMalformed, "%s is no valid progress file (%v): give another, %s", p.journal.path, err, progressRemedy)
	}

	for _, name := range slices.Sorted(maps.Keys(identity)) {
		if p.job.Options[name] != identity[name] {
			return p.writtenFor(fmt.Sprintf("--%s %.200q, not for %q", name, p.job.Options[name], identity[name]))
		}
	}
	return nil
}

func (p *progressFile) writtenFor(other string) error {
	return wire.Errorf(wire.CodeInvalidArgument, "%s was written for %s. Repeat that command, %s", p.journal.path, other, progressRemedy)
}

// remaining removes the inputs that are done and have not changed since.
func (p *progressFile) remaining(ctx context.Context, inputs []ingestInput) ([]ingestInput, error) {
	if at := slices.IndexFunc(inputs, func(in ingestInput) bool { return in.isStream }); at >= 0 {
		return nil, usagef("%s: %v, so it cannot be read again", inputs[at].path, errNotRegular)
	}
	if p.format1 != nil {
		if err := p.convertFormat1(ctx, inputs); err != nil {
			return nil, err
		}
	}

	rest := slices.DeleteFunc(inputs, func(in ingestInput) bool { return ctx.Err() == nil && p.isDone(ctx, in) })
	return rest, ctx.Err()
}

// isDone reports whether an input need not be sent. If only its time has changed, it notes the new one.
func (p *progressFile) isDone(ctx context.Context, in ingestInput) bool {
	r := p.find(in.name)
	if r == nil || r.state != stateDone || in.leftOut != nil || r.stamp.size != in.stamp.size {
		return false
	}
	if r.matchesListing(in) {
		return true
	}

	if sum, err := p.sumOf(ctx, in); err != nil || sum != r.sum {
		return false
	}
	r.stamp, p.isStale = in.stamp, true
	return true
}

// matchesListing reports whether the listing alone shows that an input is unchanged.
func (r *fileRecord) matchesListing(in ingestInput) bool {
	if in.object != nil {
		return in.object.sum == r.sum
	}
	return in.stamp == r.stamp
}

// kindOf is like the function of that name, but does not open a file that is done. p may be nil.
func (p *progressFile) kindOf(ctx context.Context, in ingestInput) inputKind {
	if p == nil {
		return kindOf(ctx, in)
	}

	switch r := p.find(in.name); {
	case r == nil || r.state != stateDone || !r.matchesListing(in):
		return kindOf(ctx, in)
	case r.video != nil:
		return inputVideo
	}
	return inputPicture
}

// latestTimes returns the times behind all videos of earlier calls.
func (p *progressFile) latestTimes() videoTimes {
	times := p.job.Times
	for i := range p.files {
		if video := p.files[i].video; video != nil {
			times = times.orLater(video.After)
		}
	}
	return times
}

// begin writes the file when the run has begun, unless it would stay as it is.
func (p *progressFile) begin(awaited []wire.GroupName, hasInputs bool) error {
	if !p.isResumed {
		p.job.Groups = awaited
	}
	if !p.isStale && !hasInputs {
		return nil
	}
	return p.journal.replace(&p.journalContent)
}

// sumOf returns an input's contentSum, unless its record has the sum of a sample that still matches.
func (p *progressFile) sumOf(ctx context.Context, in ingestInput) (objects.Sum, error) {
	if r := p.find(in.name); r != nil && in.object == nil {
		sum := objects.NewSummer()
		if sample(ctx, sum, in) == nil && sum.Sum() == r.sum {
			return r.sum, nil
		}
	}
	return contentSum(ctx, in)
}

// contentSum returns the checksum that tells an input from a changed one. Its time would not survive a copy.
func contentSum(ctx context.Context, in ingestInput) (objects.Sum, error) {
	switch {
	case in.object != nil && in.object.sum != objects.Sum{}:
		return in.object.sum, nil

	case in.object != nil:
		r, err := in.object.open(ctx)
		if err != nil {
			return objects.Sum{}, err
		}
		return r.info.Sum, nil
	}

	file, size, err := in.open(ctx)
	if err != nil {
		return objects.Sum{}, err
	}
	defer file.Close()
	defer context.AfterFunc(ctx, func() { file.Close() })()

	sum := objects.NewSummer()
	_, err = io.Copy(sum, io.NewSectionReader(file, 0, size))
	return sum.Sum(), cmp.Or(ctx.Err(), err)
}

func sample(ctx context.Context, to io.Writer, in ingestInput) error {
	file, size, err := in.open(ctx)
	if err != nil {
		return err
	}
	defer file.Close()
	fmt.Fprintln(to, size)
	_, err = io.Copy(to, io.MultiReader(io.NewSectionReader(file, 0, sampleBytes), io.NewSectionReader(file, max(0, size-sampleBytes), sampleBytes)))
	return err
}

// isProgressFile reports whether an input is the file of --resume, which may lie among the videos.
func isProgressFile(in ingestInput, path string) bool {
	if in.object != nil || filepath.Base(in.path) != filepath.Base(path) {
		return false
	}
	a, err1 := os.Stat(in.path)
	b, err2 := os.Stat(path)
	return err1 == nil && err2 == nil && os.SameFile(a, b)
}
