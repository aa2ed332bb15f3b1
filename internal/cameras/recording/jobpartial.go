package recording

import (
	"context"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// A segment in which frames were damaged, or have failed, has a partial result in a folder of its own. That counts
// as one segment for each period between its gaps.
const (
	partialSuffix = ".partial" // after the job's name
	metaGaps      = "job-gaps" // such as "1200-2000,7040-10000", in milliseconds after the start
	maxGaps       = 200

	// lineSlack is how much the rounding may move the time of a line against the gaps.
	lineSlack = 2 * time.Millisecond
)

// DescribeGaps adds to the metadata of a partial result the periods in which it lacks frames. They are sorted, and
// in seconds after the segment's start. If there are too many, the last one takes in the rest.
func DescribeGaps(result map[string]string, gaps [][2]float64) {
	milliseconds := func(seconds float64) int64 {
		return int64(math.Round(1000 * min(max(seconds, 0), longestSegment.Seconds())))
	}

	var texts []string
	for i, gap := range gaps[:min(len(gaps), maxGaps)] {
		if i == maxGaps-1 {
			gap[1] = gaps[len(gaps)-1][1]
		}
		texts = append(texts, fmt.Sprintf("%d-%d", milliseconds(gap[0]), milliseconds(gap[1])))
	}

	if texts != nil {
		result[metaGaps] = strings.Join(texts, ",")
	}
}

func partialFolder(folder string) string {
	return strings.TrimSuffix(folder, "/") + partialSuffix + "/"
}

func isPartial(s *Segment) bool {
	job, _, _ := strings.Cut(strings.TrimPrefix(s.Key, jobRoot), "/")
	return isOfJob(s) && strings.HasSuffix(job, partialSuffix)
}

// eachPartial calls f for the pieces of the partial results that a filter admits. For a deletion they stay whole.
func (j *jobFilter) eachPartial(ctx context.Context, f func(Segment)) error {
	var gaps string // of the result that has just been admitted
	note := func(o *objects.Info) { gaps = o.User[metaGaps] }

	return j.each(ctx, partialFolder(j.folder), note, func(whole Segment) {
		if j.in.JobResults == allJobResults {
			f(whole)
			return
		}

		for _, piece := range piecesOf(whole, gaps) {
			if overlaps(&piece, withEnd(j.period)) {
				f(piece)
			}
		}
	})
}

// piecesOf returns the parts of a partial result between its gaps. Each that follows a gap has AfterLoss, so that
// even a short gap shows. For the same reason, a gap at the end is followed by an empty piece.
func piecesOf(whole Segment, gaps string) (pieces []Segment) {
	length := whole.To.Sub(whole.From)
	add := func(from, to time.Duration) {
		share := float64(to-from) / float64(length)

		piece := whole
		piece.From, piece.To, piece.AfterLoss = whole.From.Add(from), whole.From.Add(to), from > 0
		piece.Frames = max(int(math.Round(share*float64(whole.Frames))), 2) // withPace would stretch a single frame
		piece.Bytes = int64(math.Ceil(share * float64(whole.Bytes)))
		pieces = append(pieces, piece)
	}

	var covered time.Duration
	for gap := range strings.SplitSeq(gaps, ",") {
		first, second, _ := strings.Cut(gap, "-")
		from, to := min(millisecondsOf(first), length), min(millisecondsOf(second), length)

		if to > from && from > covered {
			add(covered, from)
		}
		if to > from {
			covered = max(covered, to)
		}
	}

	if length > 0 {
		add(max(min(covered, length-time.Millisecond), 0), length)
	}
	return pieces
}

// millisecondsOf returns 0 for a text that is not a number.
func millisecondsOf(text string) time.Duration {
	n, _ := strconv.ParseUint(text, 10, 31)
	return time.Duration(n) * time.Millisecond
}

// outside returns the periods whose lines belong to the other pieces of a partial result.
func outside(s *Segment) []wire.Period {
	if !isPartial(s) {
		return nil
	}

	return []wire.Period{
		{From: s.From.Add(-longestSegment), To: s.From.Add(-lineSlack)},
		{From: s.To.Add(-lineSlack), To: s.To.Add(longestSegment)},
	}
}
