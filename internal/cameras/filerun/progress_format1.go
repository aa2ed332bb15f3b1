package filerun

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Earlier releases wrote progress files of format 1. It has one place in a fixed list of inputs.
const (
	progressFormat = 1
	maxProgress    = 1 << 20 // bytes
)

// progressRecord is the content of a file of format 1, as JSON.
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

func parseProgress(text []byte) (r progressRecord, err error) {
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	switch err := d.Decode(&r); {
	case len(text) > maxProgress:
		return r, errors.New("it is too large")
	case err == io.EOF || err == io.ErrUnexpectedEOF:
		return r, errCutOff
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

func (p *progressFile) loadFormat1(text string) error {
	r, err := parseProgress([]byte(text))
	p.format1 = &r
	p.job = jobRecord{ID: p.job.ID, Options: r.Options, Groups: r.Groups, Times: r.Next.Times, Failure: r.Next.Failure}
	return err
}

// convertFormat1 makes a record for each input up to the file's place. That place has a meaning only
// for the inputs that it was written for.
func (p *progressFile) convertFormat1(ctx context.Context, inputs []ingestInput) error {
	if p.format1.Inputs != len(inputs) {
		return p.writtenFor(fmt.Sprintf("other inputs: %s, not %d", plural(p.format1.Inputs, "file"), len(inputs)))
	}
	if digest, err := digestOf(ctx, inputs); err != nil {
		return err
	} else if digest != p.format1.Digest {
		return p.writtenFor("other inputs: a file has another name or content")
	}

	next := p.format1.Next
	for i, in := range inputs[:min(next.Input+1, len(inputs))] {
		if in.leftOut != nil {
			continue
		}
		sum, err := contentSum(ctx, in)
		if err != nil {
			return fmt.Errorf("%s: %w", in.path, err)
		}

		r := fileRecord{name: in.name, state: stateDone, stamp: in.stamp, sum: sum}
		if i == next.Input {
			r.state, r.frames = stateBegun, next.Index
		}
		if in.isVideo() {
			r.video = &videoSpan{Before: next.Times}
		}
		p.put(r)
	}
	return nil
}
