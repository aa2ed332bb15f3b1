package jobs

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/schedule"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// Only workers can count rows and frames. Each result, failure and save records its worker's latest count, so a
// listing finds the progress again. The objects that nobody has read are estimated by their size.

const (
	metaParts = "job-parts" // the fields of a schedule.Parts, with spaces between them

	// maxSavedCounts bounds the objects of a bucket whose saves a status lists. Work goes in the order of the keys,
	// so the interrupted objects are among the first that are left.
	maxSavedCounts = 100

	// The speed is taken over speedWindow, or over minSpeedSamples if those take longer.
	speedWindow     = time.Minute
	minSpeedSamples = 10
	maxTimeLeft     = 100 * 365 * 24 * time.Hour
)

func noteParts(user map[string]string, p schedule.Parts) {
	if p != (schedule.Parts{}) {
		user[metaParts] = fmt.Sprint(p.Done, p.Failed, p.Left, p.Estimates, p.Bytes)
	}
}

// partsOf returns zero for an object without a count.
func partsOf(entry *bodies.Entry) schedule.Parts {
	var n [5]int64
	for i, text := range strings.Fields(entry.User[metaParts]) {
		if i < len(n) {
			n[i], _ = strconv.ParseInt(text, 10, 64)
		}
	}
	return schedule.Parts{Done: n[0], Failed: n[1], Left: n[2], Estimates: n[3], Bytes: n[4]}
}

// addParts takes the counts of objects that were counted as left.
func (n *counts) addParts(p schedule.Parts) {
	n.Parts = n.Parts.Plus(p)
	n.unreadBytes = max(n.unreadBytes-p.Bytes, 0)
}

// countSaved adds what an interrupted worker has saved for an input that is left.
func (s selection) countSaved(ctx context.Context, n *counts, input *bodies.Entry) error {
	if !s.definition.Parts || n.left > maxSavedCounts {
		return nil
	}

	saved, err := s.bucket.savedOf(ctx, s.definition.Name, input.Key)
	for _, entry := range slices.Backward(saved) {
		if s.definition.hasMade(entry) && entry.User[metaInput] == input.Sum.String() {
			n.addParts(partsOf(entry))
			break
		}
	}
	return err
}

// sumParts joins the counts of a job's buckets.
func (d *definition) sumParts(all []counts) wire.JobParts {
	var sum schedule.Parts
	var unread int64
	for _, n := range all {
		sum = sum.Plus(n.Parts)
		if n.left > 0 {
			unread += n.unreadBytes
		}
	}

	known := sum.Done + sum.Failed + sum.Left
	if known <= 0 {
		return wire.JobParts{}
	}

	parts := wire.JobParts{Unit: "frames", Done: sum.Done, Failed: sum.Failed, Estimated: sum.Estimates > 0 || unread > 0}
	parts.Left = sum.Left + int64(float64(known)*float64(unread)/float64(max(sum.Bytes, 1)))
	if d.Rows {
		parts.Unit = "rows"
	}
	return parts
}

func (c *coordinator) partsLocked() wire.JobParts {
	if !c.definition.Parts {
		return wire.JobParts{}
	}

	var all []counts
	for _, sc := range c.scanners {
		n := sc.countsLocked()
		n.addParts(c.scheduler.OpenParts(sc.member.ID))
		all = append(all, n)
	}

	parts := c.definition.sumParts(all)
	if rate := c.speed.perSecond(); rate > 0 && parts.Left > 0 {
		parts.PerSecond = rate
		parts.LeftMS = int64(1000 * min(float64(parts.Left)/rate, maxTimeLeft.Seconds()))
	}
	return parts
}

// speed measures how many parts the workers compute. Answers that they find saved do not count.
type speed struct {
	computed int64
	samples  []speedSample
}

type speedSample struct {
	at       time.Time
	computed int64
}

func (s *speed) add(now time.Time, computed int64) {
	s.computed += computed
	isTooSoon := len(s.samples) > 0 && now.Sub(s.samples[len(s.samples)-1].at) < progressInterval
	if computed == 0 || isTooSoon {
		return
	}

	s.samples = append(s.samples, speedSample{now, s.computed})
	for len(s.samples) > minSpeedSamples && now.Sub(s.samples[0].at) > speedWindow {
		s.samples = s.samples[1:]
	}
}

// perSecond returns 0 while that is unknown.
func (s *speed) perSecond() float64 {
	if len(s.samples) < 2 {
		return 0
	}

	first, last := s.samples[0], s.samples[len(s.samples)-1]
	return float64(last.computed-first.computed) / last.at.Sub(first.at).Seconds()
}
