package jobs

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// The further metadata of a result.
const (
	metaInputBytes  = "job-input-bytes"  // a fileRecord, if the input is a linked file
	metaSource      = "job-source"       // the checksum of the chain's first input, if the function has read that
	metaSourceBytes = "job-source-bytes" // a fileRecord for that
)

// Files are compared once this many results wait for that, or this many bytes are to be read.
const comparedTogether, comparedBytes = 256, 1 << 30

// basis names the metadata that says which version of an object a result was computed from.
type basis struct{ sum, bytes string }

func inputBasis() basis  { return basis{metaInput, metaInputBytes} }
func sourceBasis() basis { return basis{metaSource, metaSourceBytes} }

// fileRecord is what a result knows of a linked file beyond its stamp. See bodies.LinkedFile.
type fileRecord struct {
	content       objects.Sum
	size, changed int64
}

func (r fileRecord) String() string { return fmt.Sprintf("%s %d %d", r.content, r.size, r.changed) }

// write describes the object that a call has read.
func (b basis) write(user map[string]string, t *schedule.Task) {
	user[b.sum] = t.Sum.String()
	if t.Content != (objects.Sum{}) {
		user[b.bytes] = fileRecord{t.Content, t.Size, t.Changed}.String()
	} else if t.InDirectory {
		user[b.changedKey()] = strconv.FormatInt(t.Changed, 10)
	}
}

// changedKey names the metadata for the ctime, in a result that has no fileRecord.
func (b basis) changedKey() string { return b.sum + "-ctime" }

// hasOtherCtime is false for a result of an earlier version, which has recorded none.
func (b basis) hasOtherCtime(result, object *bodies.Entry) bool {
	recorded := result.User[b.changedKey()]
	return recorded != "" && recorded != strconv.FormatInt(object.Changed, 10)
}

// targetKey names the metadata in which earlier versions recorded only the target of a symlink.
func (b basis) targetKey() string { return b.sum + "-target" }

func targetOf(changed int64) string {
	if target := bodies.TargetOf(changed); target != 0 {
		return strconv.FormatUint(uint64(target), 16)
	}
	return ""
}

// hasOtherTarget is false if either target is unknown, as in a row or a result that was stored without it.
func (b basis) hasOtherTarget(result, object *bodies.Entry) bool {
	now := targetOf(object.Changed)
	if now == "" {
		return false
	}

	recorded := result.User[b.targetKey()]
	return recorded != "" && recorded != now
}

// record returns false if the result has none.
func (b basis) record(result *bodies.Entry) (r fileRecord, found bool) {
	content, numbers, _ := strings.Cut(result.User[b.bytes], " ")
	size, changed, isWhole := strings.Cut(numbers, " ")
	if !isWhole {
		return r, false
	}

	var errContent, errSize, errChanged error
	r.content, errContent = objects.ParseSum(content)
	r.size, errSize = strconv.ParseInt(size, 10, 64)
	r.changed, errChanged = strconv.ParseInt(changed, 10, 64)
	return r, errors.Join(errContent, errSize, errChanged) == nil
}

// match reports whether a result was computed from the present bytes of an object. If isOpen is true, only the
// stamp has said so or denied it, and the file's checksum would settle that.
func (b basis) match(result, object *bodies.Entry) (matches, isOpen bool) {
	hasSum := result.User[b.sum] == sumOf(object).String()
	r, hasRecord := b.record(result)

	switch {
	case !object.Linked:
		return hasSum || (hasRecord && r.content == sumOf(object)), false
	case !hasRecord && !hasSum && isOfStoredInput(result):
		isKnown := object.Content != objects.Sum{}
		return isKnown && result.User[b.sum] == object.Content.String(), !isKnown
	case !hasRecord:
		return hasSum && !b.hasOtherCtime(result, object) && !b.hasOtherTarget(result, object), false
	case hasSum && r.changed == object.Changed:
		return true, false
	case r.size != object.Size:
		return false, false
	case object.Content != objects.Sum{}:
		return r.content == object.Content, false
	}
	return hasSum, true
}

// isOfStoredInput reports whether an outcome is known to name a true checksum, and no stamp. A failure does not say.
func isOfStoredInput(outcome *bodies.Entry) bool {
	return outcome.User[metaLinked] == "" && outcome.User[metaState] == ""
}

// hasBasis reports whether a result or a failure is for the present bytes of all that its call has read.
func hasBasis(outcome, input *bodies.Entry) bool {
	matches, _ := inputBasis().match(outcome, input)
	if matches && dependsOnSource(outcome, input) {
		matches, _ = sourceBasis().match(outcome, input.Source)
	}
	return matches
}

func dependsOnSource(result, input *bodies.Entry) bool {
	return input.Source != nil && result.User[metaSource] != ""
}

// openFile returns the linked file whose checksum would settle whether a result counts, or nil.
func (d *definition) openFile(p pair) *bodies.Entry {
	if p.input == nil || p.result == nil || p.result.Damaged || p.result.User[metaVersion] != d.Version {
		return nil
	}

	matches, isOpen := inputBasis().match(p.result, p.input)
	if isOpen {
		return p.input
	}
	if matches && dependsOnSource(p.result, p.input) {
		if _, isOpen := sourceBasis().match(p.result, p.input.Source); isOpen {
			return p.input.Source
		}
	}
	return nil
}

// sourceOf returns the first input of the chain to which a present result belongs. Later steps get the checksum
// that the first one has recorded, so that nobody reads the file for it again.
func sourceOf(p pair) *bodies.Entry {
	if p.input.Source != nil {
		return p.input.Source
	}

	r, hasRecord := inputBasis().record(p.result)
	if _, isOpen := inputBasis().match(p.result, p.input); hasRecord && !isOpen && p.input.Linked {
		p.input.Content = r.content
	}
	return p.input
}

// comparison reads the linked files whose stamps or ctimes have changed since their results were computed.
// The selections of a chain share one. Only one goroutine may use it.
type comparison struct {
	// addContents is like links.Service.AddContents.
	addContents func(context.Context, []*bodies.Entry) error
	// onReused, if not nil, gets the number of further files that have kept their bytes.
	onReused func(count int64)
	took     time.Duration
}

// compareStrictly fails if an origin is unavailable, because a call might be wasted.
func (b bucket) compareStrictly() *comparison {
	return &comparison{addContents: func(ctx context.Context, files []*bodies.Entry) error {
		return b.service.cfg.Links.AddContents(ctx, b.id, files)
	}}
}

// compareIfPossible lets the stamps decide once an origin has failed. Results stay readable without their files.
func (b bucket) compareIfPossible() *comparison {
	hasFailed := false

	return &comparison{addContents: func(ctx context.Context, files []*bodies.Entry) error {
		hasFailed = hasFailed || b.service.cfg.Links.AddContents(ctx, b.id, files) != nil
		return ctx.Err()
	}}
}

// refuseToCompare ends a walk with an error at the first such file.
func refuseToCompare() *comparison {
	return &comparison{addContents: func(context.Context, []*bodies.Entry) error {
		return wire.Errorf(wire.CodeUnavailable, "a linked file must be compared")
	}}
}

// compareAlone settles whether a partial result or a failure is for an input's present bytes. Those are rare, so
// it does not wait for further files.
func (s selection) compareAlone(ctx context.Context, outcome, input *bodies.Entry) error {
	file := s.definition.openFile(pair{input, outcome})
	if file == nil || s.comparison == nil {
		return nil
	}

	start := time.Now()
	err := s.comparison.addContents(ctx, []*bodies.Entry{file})
	s.comparison.took += time.Since(start)
	return err
}

// comparer passes pairs on in their order, each after its file has been compared if that is necessary.
type comparer struct {
	*comparison
	definition *definition
	next       func(pair) error

	// waiting begins with a pair that needs a comparison. open has all of those, and files has their files.
	waiting, open []pair
	files         []*bodies.Entry
	bytes         int64
}

func (c *comparer) add(ctx context.Context, p pair) error {
	if file := c.definition.openFile(p); file != nil {
		c.open, c.files = append(c.open, p), append(c.files, file)
		c.bytes += file.Size
	}
	if c.open == nil {
		return c.next(p)
	}

	c.waiting = append(c.waiting, p)
	if len(c.waiting) < comparedTogether && c.bytes < comparedBytes {
		return nil
	}
	return c.flush(ctx)
}

func (c *comparer) flush(ctx context.Context) error {
	waiting, open, files := c.waiting, c.open, c.files
	c.waiting, c.open, c.files, c.bytes = nil, nil, nil, 0
	if open == nil {
		return nil
	}

	start := time.Now()
	err := c.addContents(ctx, files)
	c.took += time.Since(start)

	var reused int64
	for i, p := range open {
		if files[i].Content != (objects.Sum{}) && hasBasis(p.result, p.input) {
			reused++
		}
	}
	if c.onReused != nil {
		c.onReused(reused)
	}

	for i := 0; i < len(waiting) && err == nil; i++ {
		err = c.next(waiting[i])
	}
	return err
}
