// Package recording keeps the video of sources as segments in persistent instances, and reads
// periods of it back as MP4 or as frames. See DESIGN.md.
package recording

import (
	"context"
	"errors"
	"io"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Segment is one object of a recording.
type Segment = wire.RecordedSegment

// The names of a segment's metadata.
const (
	metaStart  = "start"
	metaEnd    = "end"
	metaFrames = "frames"
	metaCodec  = "codec"
	metaPTS    = "pts"
	// Earlier versions did not write these.
	metaAfterLoss  = "after-loss"
	metaNode       = "node"
	metaConnection = "connection"
	metaSequence   = "sequence"
	metaRotate     = "rotate"
)

func contentType(kind wire.RecordingKind) string {
	switch kind {
	case wire.RecordedVideo:
		return "video/mp2t"
	case wire.RecordedResults:
		return ContentResults
	}
	return wire.ContentFrames
}

// segmentOf reads a listed object. It reports false for any object that Put has not stored.
func segmentOf(id wire.FrameDBID, o *objects.Info) (Segment, bool) {
	_, kind, named := recorded.ParseKey(o.Key)
	s := Segment{Kind: kind, Instance: id, Key: string(o.Key), Bytes: o.Size, Codec: o.User[metaCodec]}
	var badPTS error
	if kind == wire.RecordedVideo {
		s.PTS, badPTS = strconv.ParseInt(o.User[metaPTS], 10, 64)
		s.Node, s.Connection = wire.NodeName(o.User[metaNode]), o.User[metaConnection]
		s.Sequence, _ = strconv.Atoi(o.User[metaSequence])
		if degrees, err := strconv.Atoi(o.User[metaRotate]); err == nil && wire.CheckLayout(degrees, "") == nil {
			s.Rotate = &degrees
		}
	}
	s.AfterLoss = o.User[metaAfterLoss] != ""
	isValid := readExtent(&s, o.User)
	return s, named && isValid && badPTS == nil
}

// readExtent sets the period and the number of frames, and reports whether the metadata has valid ones.
func readExtent(s *Segment, user map[string]string) bool {
	var errs [3]error
	s.From, errs[0] = time.Parse(time.RFC3339Nano, user[metaStart])
	s.To, errs[1] = time.Parse(time.RFC3339Nano, user[metaEnd])
	s.Frames, errs[2] = strconv.Atoi(user[metaFrames])
	return errors.Join(errs[:]...) == nil && s.To.After(s.From) && s.Frames > 0
}

func metadataOf(s *Segment) map[string]string {
	user := map[string]string{
		metaStart: s.From.UTC().Format(time.RFC3339Nano), metaEnd: s.To.UTC().Format(time.RFC3339Nano),
		metaFrames: strconv.Itoa(s.Frames), metaCodec: s.Codec,
	}
	if s.Kind == wire.RecordedVideo {
		user[metaPTS] = strconv.FormatInt(s.PTS, 10)
	}
	if s.Connection != "" {
		user[metaNode], user[metaConnection], user[metaSequence] = string(s.Node), s.Connection, strconv.Itoa(s.Sequence)
	}
	if s.Rotate != nil {
		user[metaRotate] = strconv.Itoa(*s.Rotate)
	}
	if s.AfterLoss {
		user[metaAfterLoss] = "true"
	}
	return user
}

// Put stores the first s.Bytes bytes of data as a segment that expires after ttl. It never
// replaces another segment with the same start: it takes the key of the next free
// millisecond. Storing the same segment again changes nothing.
// present is that of objects.PutOptions, and may be zero.
func Put(
	ctx context.Context, store *objects.Store, source wire.SourceID, s *Segment, data io.ReaderAt,
	ttl time.Duration, present time.Time,
) error {
	opts := objects.PutOptions{
		Size: &s.Bytes, ContentType: contentType(s.Kind), User: metadataOf(s),
		TTL: ttl, Present: present, Condition: objects.Condition{IfAbsent: true},
	}
	for at := s.From; ; at = at.Add(time.Millisecond) {
		key := objects.Key(recorded.KeyAt(source, at) + recorded.Extension(s.Kind))
		_, err := store.Put(ctx, key, io.NewSectionReader(data, 0, s.Bytes), opts)
		if !errors.Is(err, wire.ErrPrecondition) {
			return err
		}
		if same, err := isStored(ctx, store, key, s, data); same || err != nil {
			return err
		}
	}
}

// isStored reports whether an object is the given segment.
func isStored(ctx context.Context, store *objects.Store, key objects.Key, s *Segment, data io.ReaderAt) (bool, error) {
	info, err := store.Stat(ctx, key)
	if errors.Is(err, wire.ErrCorrupt) {
		return false, nil
	} else if err != nil {
		return false, err
	}

	// Frames without a result add no bytes, so equal bytes may cover different periods.
	if isResults(*s) && info.User[metaEnd] != metadataOf(s)[metaEnd] {
		return false, nil
	}

	sum := objects.NewSummer()
	_, err = io.Copy(sum, io.NewSectionReader(data, 0, s.Bytes))
	return err == nil && sum.Sum() == info.Sum, err
}

// interval returns the mean time between the frames of a segment.
func interval(s *Segment) time.Duration { return s.To.Sub(s.From) / time.Duration(s.Frames) }

// minGap is the shortest pause that counts as a gap. It exceeds the corrections of a
// camera's time offset.
const minGap = time.Second

// tolerance returns the longest pause before or after a segment that is not a gap.
func tolerance(s *Segment) time.Duration {
	if isResults(*s) {
		return max(StagePause, 2*interval(s))
	}
	return max(minGap, 2*interval(s))
}

func isResults(s Segment) bool { return s.Kind == wire.RecordedResults }

func sortByStart(segments []Segment) {
	slices.SortStableFunc(segments, func(a, b Segment) int { return a.From.Compare(b.From) })
}

// endOfFrames returns the end of n frames from first to last: the last one lasts as long as the others.
func endOfFrames(first, last time.Time, n int) time.Time {
	if n < 2 {
		return last.Add(time.Millisecond)
	}
	return last.Add(max(last.Sub(first)/time.Duration(n-1), time.Millisecond))
}

// endless is the end of a period that has none.
func endless() time.Time { return time.Unix(math.MaxInt64>>2, 0) }

// withEnd returns p with an end.
func withEnd(p wire.Period) wire.Period {
	if p.To.IsZero() {
		p.To = endless()
	}
	return p
}

func inPeriod(t time.Time, p wire.Period) bool { return !t.Before(p.From) && t.Before(p.To) }

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

func minTime(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
