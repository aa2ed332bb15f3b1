package filerun

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/atomicfile"
)

const (
	progressFormat = 1
	maxProgress    = 1 << 20 // bytes
	// sampleBytes at each end of a file tell it from another of the same name and size. Its time of
	// modification would not survive a copy.
	sampleBytes = 4 << 10
)

// progressRecord is the content of the file of --resume, as JSON.
type progressRecord struct {
	Format  int               `json:"format"`
	Options map[string]string `json:"options"`
	Inputs  int               `json:"inputs"`
	Digest  objects.Sum       `json:"digest"` // of the inputs' names and contents
	// Groups are those that the first run has awaited.
	Groups []wire.GroupName `json:"groups"`
	Next   place            `json:"next"`
}

// place is where a run continues.
type place struct {
	Input int        `json:"input"` // the number of finished inputs
	Index int64      `json:"index"` // the number of finished frames of the next one
	Times videoTimes `json:"times"` // before that input
	// Failure is the first error of the finished inputs.
	Failure string `json:"failure,omitempty"`
}

func (r *progressRecord) encode() []byte {
	text, _ := json.MarshalIndent(r, "", "  ") // fails only for a year above 9999, and is then refused when it is read
	return append(text, '\n')
}

func parseProgress(text []byte) (r progressRecord, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	switch err := d.Decode(&r); {
	case len(text) > maxProgress:
		return r, errors.New("it is too large")
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return r, errors.New("it is cut off")
	case r.Format > progressFormat:
		return r, errors.New("a later version has written it")
	case err != nil:
		return r, fmt.Errorf("%.200q", err.Error())
	case len(bytes.TrimSpace(text[d.InputOffset():])) > 0:
		return r, errors.New("it has text behind its end")
	case r.Format != progressFormat || r.Options == nil || len(r.Groups) == 0 || r.Next.Times.End.IsZero():
		return r, errors.New("it lacks a field")
	case r.Next.Input < 0 || r.Next.Input > r.Inputs || r.Next.Index < 0:
		return r, errors.New("its place is outside of its inputs")
	}
	for _, g := range r.Groups {
		if err := g.Validate(); err != nil {
			return r, err
		}
	}
	return r, nil
}

// difference says how a record's job differs from the wanted one, or is empty.
func (r *progressRecord) difference(want *progressRecord) string {
	for _, name := range slices.Sorted(maps.Keys(want.Options)) {
		if r.Options[name] != want.Options[name] {
			return fmt.Sprintf("--%s %.200q, not for %q", name, r.Options[name], want.Options[name])
		}
	}
	if r.Inputs != want.Inputs {
		return fmt.Sprintf("other inputs: %s, not %d", plural(r.Inputs, "file"), want.Inputs)
	} else if r.Digest != want.Digest {
		return "other inputs: a file has another name or content"
	}
	return ""
}

// digestOf returns a checksum of the inputs, wherever their directory lies.
func digestOf(ctx context.Context, inputs []ingestInput) (objects.Sum, error) {
	sum := objects.NewSummer()
	for _, in := range inputs {
		if fmt.Fprintf(sum, "%q", in.name); in.object != nil {
			fmt.Fprintln(sum, in.object.size, in.object.sum)
		} else if in.leftOut == nil {
			if err := sample(ctx, sum, in); err != nil {
				return objects.Sum{}, fmt.Errorf("%s: %w", in.path, err)
			}
		}
	}
	return sum.Sum(), nil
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

// progressFile keeps the file of --resume. begin and take also accept nil.
type progressFile struct {
	path      string
	from      place // where this call begins
	isResumed bool

	saving sync.Mutex
	record progressRecord // guarded by saving: as the file has it

	mu       sync.Mutex
	finished int64   // guarded by mu
	places   []place // guarded by mu: element n is where to continue once n more frames are finished
}

// openProgress reads the file of --resume, if it exists, and compares it with this call. It
// changes nothing.
func (s *session) openProgress(ctx context.Context, path string, identity map[string]string, inputs []ingestInput, began time.Time) (_ *progressFile, err error) {
	want := progressRecord{Format: progressFormat, Options: map[string]string{}, Inputs: len(inputs), Next: place{Times: videoTimes{End: began}}}
	maps.Copy(want.Options, identity)
	if want.Digest, err = digestOf(ctx, inputs); errors.Is(err, errNotRegular) {
		return nil, usagef("--resume: %v, so it cannot be read again", err)
	} else if err != nil {
		return nil, err
	}
	p := &progressFile{path: path, record: want}
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return nil, usagef("--resume: %s is no regular file", path)
	}
	text, err := readAtMost(path, maxProgress+1)
	if p.isResumed = err == nil; p.isResumed {
		const remedy = "or remove it to start at the beginning"
		if p.record, err = parseProgress(text); err != nil {
			return nil, wire.Errorf(wire.CodeMalformed, "--resume: %s is no valid progress file (%v): give another, %s", path, err, remedy)
		} else if other := p.record.difference(&want); other != "" {
			return nil, wire.Errorf(wire.CodeInvalidArgument, "--resume: %s was written for %s. Repeat that command, %s", path, other, remedy)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("--resume: %w", err)
	}
	trial, err := os.CreateTemp(filepath.Dir(path), ".*.part")
	if err == nil {
		defer os.Remove(trial.Name())
		_, err = trial.Write(p.record.encode()) // an empty file fits on a full disk
		err = cmp.Or(err, trial.Close())
	}
	if err != nil {
		return nil, fmt.Errorf("--resume: cannot write %s: %w", path, cmp.Or(errors.Unwrap(err), err))
	}
	p.from, p.places = p.record.Next, []place{p.record.Next}
	return p, nil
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

// begin writes the file when its run has begun.
func (p *progressFile) begin(awaited []wire.GroupName) error {
	if p == nil || p.isResumed {
		return nil
	}
	p.saving.Lock()
	defer p.saving.Unlock()
	p.record.Groups = awaited
	return p.writeLocked()
}

// take reports whether the next frame of the current input has to be sent, given how many precede
// it, and notes it if so.
func (p *progressFile) take(index int64) bool {
	if p == nil {
		return true
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.places[len(p.places)-1]
	if index < next.Index {
		return false
	}
	next.Index = index + 1
	p.places = append(p.places, next)
	return true
}

// endInput notes that all frames of the current input are sent. failure is the first one so far.
func (p *progressFile) endInput(times videoTimes, failure error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := &p.places[len(p.places)-1]
	next.Input, next.Index, next.Times = next.Input+1, 0, times
	if failure != nil && next.Failure == "" {
		next.Failure = fmt.Sprintf("%.1000s", failure)
	}
}

// save notes that the first frames of the run are finished.
func (p *progressFile) save(finished int64) error {
	p.saving.Lock()
	defer p.saving.Unlock()
	p.mu.Lock()
	p.places, p.finished = p.places[finished-p.finished:], finished
	next := p.places[0]
	p.mu.Unlock()
	if next == p.record.Next {
		return nil
	}
	p.record.Next = next
	return p.writeLocked()
}

func (p *progressFile) writeLocked() error {
	if err := atomicfile.Write(p.path, p.record.encode(), 0o666); err != nil {
		return fmt.Errorf("--resume: %w", err)
	}
	return nil
}

// readAtMost reads the first limit bytes of a file.
func readAtMost(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer file.Close()

	return io.ReadAll(io.LimitReader(file, limit))
}
