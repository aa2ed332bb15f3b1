// Package framewrite is the one way in which Go writes a frame. [Plan] decides what each mapping
// of a source gets, and [Store] writes that to a cluster. DESIGN.md describes the transaction.
package framewrite

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// Frame is a frame as a writer gives it.
type Frame struct {
	Key   wire.FrameKey
	Sizes []Size
	// Count is the reference count. If it is nil, the rules or the mapping give it.
	Count *int64
	TTL   time.Duration // 0 means no expiry
	// Time, Format and Meta are delivered to consumers. Readers by key get Format too.
	Time         time.Time
	Format, Meta string
}

// Size is a frame in one size.
type Size struct {
	Name string // "<W>x<H>"
	Data []byte
}

// Target is one place that a source's frames go to.
type Target struct {
	Tag      wire.NodeTag
	Metadata metadata.Fields
	// Storage is set if the target is a persistent instance, which has no reference counts.
	Storage wire.FrameDBID
}

// Rules holds the documented differences between writers.
type Rules struct {
	// Chosen means that the writer has chosen its one target, as PUT /v1/frames and frame put do.
	// The target takes any size and a count of at least 1, and unusable metadata have defaults.
	Chosen bool
	// Sizes and Count are the settings of a source's ingestion. Unless they are zero, they take
	// the place of the metadata's.
	Sizes []string
	Count int64
	// Replicas is the number of replicas that have to get the pixels.
	Replicas int
}

// Write is what one target gets of a frame.
type Write struct {
	Key   wire.FrameKey
	Sizes []Size
	// Count is 0 for a persistent instance.
	Count        int64
	TTL          time.Duration
	Time         time.Time
	Format, Meta string
	// Announce queues the frame for the consumer groups of its source.
	Announce bool
	// Token is needed with Options.Once. Plan does not set it.
	Token FrameToken
}

// Skipped reports whether the target gets nothing, because nobody reads the frame there.
func (w *Write) Skipped() bool { return w.Count == 0 && len(w.Sizes) == 0 }

// Pairs returns the keys and values of the frame, the count first.
func (w *Write) Pairs() []Pair {
	pairs := make([]Pair, 0, 1+len(w.Sizes))
	if w.Count != 0 {
		pairs = append(pairs, Pair{w.Key.Count(), strconv.AppendInt(nil, w.Count, 10)})
	}
	for _, s := range w.Sizes {
		pairs = append(pairs, Pair{w.Key.Data(s.Name), s.Data})
	}
	return pairs
}

// LaneFrame returns the write as a frame of a lane.
func (w *Write) LaneFrame() LaneFrame {
	return LaneFrame{Frame: w.Key.String(), Token: w.Token, Pairs: w.Pairs(), TTL: w.TTL, Announce: w.Announce, Time: w.Time, Format: w.Format, Meta: w.Meta}
}

// Plan returns a write for each target, or the reason why the frame is refused at all of them. It
// is pure, and the writes share the frame's data. The Python package has the same rules in
// _frames/plan.py, and the tests of both read testdata/plan.json.
//
// Errors, each with its field: ErrInvalidArgument, ErrTooLarge (Meta), ErrConflict (the frame does
// not suit the metadata, or they are unusable).
func Plan(f Frame, targets []Target, r Rules) ([]Write, error) {
	if err := cmp.Or(checkSizes(f.Sizes), r.Check(f.Key.Source(), targets), checkAnnouncement(&f, targets)); err != nil {
		return nil, err
	}
	writes := make([]Write, len(targets))
	for i := range targets {
		t := &targets[i]
		count := r.countOf(&f, t)
		if count == 0 && t.Storage == "" {
			continue
		}
		sizes, err := r.sizesOf(&f, t)
		if err != nil {
			return nil, err
		}
		if f.TTL > 0 && t.Storage == "" && slices.ContainsFunc(sizes, func(s Size) bool { return needsRecord(s, f.Format) }) {
			return nil, invalid("format", "a frame with a TTL cannot keep the format %s: send bgr24 or a picture with a header, or use retention instead of the TTL", f.Format)
		}
		writes[i] = Write{Key: f.Key, Sizes: sizes, Count: count, TTL: f.TTL, Time: f.Time, Format: f.Format, Meta: f.Meta, Announce: t.Metadata.Groups}
	}
	return writes, nil
}

// Check returns the error with which Plan refuses every frame of the source, or nil.
func (r *Rules) Check(source wire.SourceID, targets []Target) error {
	for i := range targets {
		m := &targets[i].Metadata
		if err := cmp.Or(m.SizesErr, m.RefCountErr, m.GroupsErr); err != nil && !r.Chosen {
			return metadata.Unusable(targets[i].Tag, err)
		}
		if m.Local && r.Replicas > 0 {
			return wire.InField("replicas", metadata.NotReplicated(source))
		}
	}
	return nil
}

func checkSizes(sizes []Size) error {
	names := make([]string, 0, 8)
	for _, s := range sizes {
		names = append(names, s.Name)
	}
	if err := framekeys.CheckSizes(names...); err != nil { // bounds the quadratic loop below
		return wire.InField("sizes", err)
	}
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return invalid("sizes", "%.100q comes twice", name)
		}
	}
	return nil
}

// checkAnnouncement checks what consumers would get. Meta needs groups at one target at least.
func checkAnnouncement(f *Frame, targets []Target) error {
	var storage wire.FrameDBID
	for i := range targets {
		if targets[i].Metadata.Groups {
			return (&groupstore.Announcement{Frame: f.Key, Time: f.Time, Format: f.Format, Meta: []byte(f.Meta)}).Check()
		}
		storage = targets[i].Storage
	}
	if f.Meta == "" {
		return nil
	}
	remedy := "enable them with: framedb source metadata " + string(f.Key.Source()) + " --groups"
	if storage != "" {
		remedy = "its ingestion sends frames to the instance " + string(storage)
	}
	return wire.InField("meta", wire.Errorf(wire.CodeConflict, "source %s has no consumer groups to deliver metadata to; %s", f.Key.Source(), remedy))
}

// countOf returns the frame's reference count at a target.
func (r *Rules) countOf(f *Frame, t *Target) int64 {
	count := cmp.Or(r.Count, t.Metadata.RefCount)
	if f.Count != nil {
		count = *f.Count
	}
	switch {
	case t.Storage != "":
		return 0
	case r.Chosen:
		return max(count, 1)
	}
	return count
}

// sizesOf returns the sizes of the frame that a target stores.
func (r *Rules) sizesOf(f *Frame, t *Target) ([]Size, error) {
	wanted := r.Sizes
	if len(wanted) == 0 {
		wanted = t.Metadata.Sizes
	}
	if len(wanted) == 0 || r.Chosen {
		return f.Sizes, nil
	}
	kept := make([]Size, 0, len(wanted))
	for i, name := range wanted {
		at := slices.IndexFunc(f.Sizes, func(s Size) bool { return s.Name == name })
		if at < 0 {
			by := "the source's ingestion"
			if len(r.Sizes) == 0 {
				by = "the mapping on node tag " + strconv.Quote(string(t.Tag))
			}
			return nil, invalid("sizes", "%s asks for %s, which the frame lacks: send that size too, or change the configured sizes", by, name)
		}
		if !slices.Contains(wanted[:i], name) {
			kept = append(kept, f.Sizes[at])
		}
	}
	return kept, nil
}

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}
