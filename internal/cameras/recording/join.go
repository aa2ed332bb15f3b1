package recording

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"io"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// span is a sequence of video segments from one connection to a camera, so that their
// timestamps continue. Its period is the part that is wanted.
type span struct {
	wire.Period
	segments []Segment
}

// longestSpan keeps the timestamps of a stretch within one wrap, in segments.
const longestSpan = 1000

// spansOf groups sorted video segments. Where those of two nodes overlap, as after a change of
// owner, they show the same pictures, and the earlier one is used. Those of one node overlap
// only if its clock was set back, and all are used.
func spansOf(segments []Segment, p wire.Period) (all []span) {
	var last *Segment
	segments = byConnection(segments)
	for i := range segments {
		s := &segments[i]
		follows := last != nil && continues(last, s)
		mayRepeat := last != nil && (s.Node == "" || s.Node != last.Node)
		switch n := len(all); {
		case last != nil && isCopy(last, s):
			continue
		case mayRepeat && (!s.To.After(last.To) || !last.To.Before(p.To) && !follows): // it adds nothing
			continue
		case follows && len(all[n-1].segments) < longestSpan:
			all[n-1].segments = append(all[n-1].segments, *s)
		case mayRepeat && !follows:
			all = append(all, span{wire.Period{From: maxTime(p.From, last.To), To: p.To}, []Segment{*s}})
		default:
			all = append(all, span{p, []Segment{*s}})
		}
		last = s
	}
	return all
}

// byConnection returns sorted segments with those of each connection together, in the order in
// which they were recorded.
func byConnection(segments []Segment) []Segment {
	name := func(s Segment) string { return cmp.Or(s.Connection, string(s.Instance)+"/"+s.Key) }
	first := map[string]int{}
	for i, s := range slices.Backward(segments) {
		first[name(s)] = i
	}
	return slices.SortedStableFunc(slices.Values(segments), func(a, b Segment) int {
		return cmp.Or(first[name(a)]-first[name(b)], a.Sequence-b.Sequence)
	})
}

// isCopy reports whether two instances hold the same segment, because an upload whose answer was lost
// was repeated in another one.
func isCopy(a, b *Segment) bool {
	return a.Connection != "" && a.Connection == b.Connection && a.Sequence == b.Sequence && a.Instance != b.Instance
}

// continues reports whether next follows s in time and in its timestamps.
func continues(s, next *Segment) bool {
	return s.Connection == next.Connection && ticksAfter(next.PTS, s.PTS) > 0 && timeOf(s, next.PTS).Sub(next.From).Abs() < minGap &&
		next.From.Sub(s.To).Abs() <= max(tolerance(s), tolerance(next))
}

// joiner writes stretches as one MPEG-TS.
type joiner struct {
	reader *Reader
	out    *bufio.Writer
	// closeGaps makes each stretch begin where the previous one has ended. Otherwise the
	// timestamps stay as they are.
	closeGaps bool

	counters [1 << 13]byte // the continuity counter of each PID, which restarts in each segment
	shift    int64         // added to timestamps
	next     int64         // the timestamp at which another stretch begins
	begun    bool          // the stretch has its shift
}

func (r *Reader) join(ctx context.Context, w io.Writer, closeGaps bool, all ...span) error {
	j := joiner{reader: r, out: bufio.NewWriterSize(w, 64<<10), closeGaps: closeGaps}
	for _, st := range all {
		j.begun = false
		for i := range st.segments {
			if err := j.add(ctx, &st.segments[i], st.Period); err != nil {
				return err
			}
		}
	}
	return j.out.Flush()
}

// add copies the frames from the keyframe before p up to the last one that p needs.
func (j *joiner) add(ctx context.Context, s *Segment, p wire.Period) error {
	start, _, err := j.reader.keyframeBefore(ctx, s, p.From)
	if err != nil {
		return err
	}
	var failed error
	video := uint16(0xffff) // the PID
	err = j.reader.read(ctx, s, func(r io.Reader) error {
		return eachRepaired(r, s, func(pk *packet, offset int64) bool {
			pts, dts := pk.stamps()
			if pts != nil {
				video = pk.pid()
			}
			if offset < start && pk.pid() == video {
				return true
			}
			if pts != nil {
				if !timeOf(s, readStamp(dts)).Before(p.To) {
					return false
				}
				j.restamp(pts, dts, interval(s))
			}
			failed = j.write(pk)
			return failed == nil
		})
	})
	return cmp.Or(failed, err)
}

// keyframeBefore returns the offset and the time of the segment's last keyframe that is not after t.
func (r *Reader) keyframeBefore(ctx context.Context, s *Segment, t time.Time) (found int64, at time.Time, err error) {
	if at = s.From; !t.After(s.From) {
		return 0, at, nil
	}
	err = r.read(ctx, s, func(data io.Reader) error {
		return eachRepaired(data, s, func(p *packet, offset int64) bool {
			if pts, _ := p.stamps(); pts != nil && p.isKeyframe() {
				if timeOf(s, readStamp(pts)).After(t) {
					return false
				}
				found, at = offset, timeOf(s, readStamp(pts))
			}
			return true
		})
	})
	return found, at, err
}

func (j *joiner) restamp(pts, dts []byte, interval time.Duration) {
	if !j.closeGaps {
		return
	}
	shown, decoded := readStamp(pts), readStamp(dts)
	if !j.begun {
		j.shift, j.begun = j.next-decoded, true
	}
	writeStamp(pts, shown+j.shift)
	writeStamp(dts, decoded+j.shift)
	j.next += max(0, ticksAfter(shown+j.shift+ticksOf(interval), j.next))
}

func (j *joiner) write(p *packet) error {
	if counter := &j.counters[p.pid()]; p[3]&0x10 != 0 { // only packets with a payload count
		p[3] = p[3]&0xf0 | *counter&0x0f
		*counter++
	}
	_, err := j.out.Write(p[:])
	return err
}

// pipe passes what produce writes to consume. An error of produce takes precedence, because
// it causes any other.
func pipe(produce func(io.Writer) error, consume func(io.Reader) error) error {
	r, w := io.Pipe()
	produced := make(chan error, 1)
	go func() {
		err := produce(w)
		w.CloseWithError(err)
		produced <- err
	}()
	err := consume(r)
	r.Close()
	if first := <-produced; first != nil && !errors.Is(first, io.ErrClosedPipe) {
		return first
	}
	return err
}
