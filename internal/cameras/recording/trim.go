package recording

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// Trimmed says what Trim or Free has deleted.
type Trimmed struct {
	Segments int
	Bytes    int64
	// Kept is the time over which the remaining segments were stored.
	Kept time.Duration
	// Others is the bytes of the objects that are no segments. Only Trim sets it.
	Others int64
}

// Trim deletes the segments that were stored first, of any source, until the instance's objects
// have at most limit bytes. Results go last; see resultsLast. It deletes nothing else.
// It adds up a listing, because the
// database's own figure does not fall at once, and Trim would go on until nothing is left.
func Trim(ctx context.Context, in Instance, limit int64) (Trimmed, error) {
	segments, beside, err := in.oldestFirst(ctx)
	if err != nil || len(segments) == 0 {
		return Trimmed{}, err
	}
	others, err := in.bytesOfOthers(ctx)
	if err != nil {
		return Trimmed{}, err
	}

	excess := beside + others + bytesOf(segments) - limit
	done, err := in.deleteFirst(ctx, resultsLast(segments, limit), excess)
	done.Others = beside + others
	return done, err
}

// Free deletes the segments that were stored first, until that has freed the given bytes. It
// keeps the newest one. It begins with the expired segments, which no listing shows, and which
// stay while the database's clock is in doubt.
func Free(ctx context.Context, in Instance, bytes int64) (Trimmed, error) {
	expired := objects.SweepRoom{Prefix: recorded.Folder, Bytes: bytes}
	err := in.sweep(ctx, &expired)

	var done Trimmed
	if err == nil {
		done, err = in.freeListed(ctx, bytes-expired.Freed)
	}
	done.Segments += expired.Objects
	done.Bytes += expired.Freed
	return done, err
}

func (in Instance) freeListed(ctx context.Context, bytes int64) (Trimmed, error) {
	segments, _, err := in.oldestFirst(ctx)
	if err != nil || len(segments) < 2 {
		return Trimmed{}, err
	}

	done, err := in.deleteFirst(ctx, resultsLast(segments[:len(segments)-1], bytesOf(segments)), bytes)
	if err != nil {
		return done, err
	}

	// The parts of a large segment stay until a sweep.
	return done, in.sweep(ctx, nil)
}

// sweep deletes nothing by its age, except for room. The instance's owner does that, because it follows the clock.
func (in Instance) sweep(ctx context.Context, room *objects.SweepRoom) error {
	ages := objects.DefaultSweepAges()
	ages.Quick = true
	ages.Limit = &objects.SweepLimit{Room: room}
	_, err := in.Store.Sweep(ctx, ages)
	return err
}

type storedSegment struct {
	key     objects.Key
	bytes   int64
	at      time.Time
	results bool
}

func bytesOf(segments []storedSegment) (bytes int64) {
	for _, s := range segments {
		bytes += s.bytes
	}
	return bytes
}

// resultsLast moves the newest results to the end of sorted segments, as many as fill a quarter of
// the room. A minute of video takes as much space as hours of them.
func resultsLast(segments []storedSegment, room int64) []storedSegment {
	var spared, others []storedSegment
	share := room / 4
	for _, s := range slices.Backward(segments) {
		if s.results {
			share -= s.bytes
		}

		if s.results && share >= 0 {
			spared = append(spared, s)
		} else {
			others = append(others, s)
		}
	}

	order := append(spared, others...)
	slices.Reverse(order)
	return order
}

// oldestFirst lists the segments of all sources and the jobs' results for them. It adds up the other objects among the former.
func (in Instance) oldestFirst(ctx context.Context) (segments []storedSegment, others int64, err error) {
	err = in.eachStored(ctx, recorded.Folder, "", func(o *objects.Info) bool {
		if s, ok := segmentOf(in.ID, o); ok {
			segments = append(segments, storedSegment{o.Key, o.Size, o.Modified, isResults(s)})
		} else {
			others += o.Size
		}
		return true
	})
	if err != nil {
		return nil, 0, err
	}

	jobs, err := in.folders(ctx, jobRoot)
	for _, job := range jobs {
		err = errors.Join(err, in.eachStored(ctx, jobRoot+job+"/"+recorded.Folder, "", func(o *objects.Info) bool {
			if _, ok := jobResultOf(in.ID, o); ok {
				segments = append(segments, storedSegment{o.Key, o.Size, o.Modified, true})
			}
			return true
		}))
	}

	slices.SortStableFunc(segments, func(a, b storedSegment) int { return a.at.Compare(b.at) })
	return segments, others, err
}

// eachStored is like each, without linked files. They take none of the instance's room, and cannot be deleted.
func (in Instance) eachStored(ctx context.Context, prefix, after string, f func(*objects.Info) bool) error {
	return in.each(ctx, prefix, after, func(o *objects.Info) bool { return o.Linked || f(o) })
}

// deleteFirst deletes the first segments, until they add up to bytes.
func (in Instance) deleteFirst(ctx context.Context, segments []storedSegment, bytes int64) (done Trimmed, err error) {
	for ; done.Bytes < bytes && len(segments) > 0; segments = segments[1:] {
		if err := in.delete(ctx, segments[0].key); err != nil {
			return done, err
		}
		done.Bytes += segments[0].bytes
		done.Segments++
	}

	for _, s := range segments {
		done.Kept = max(done.Kept, s.at.Sub(segments[0].at))
	}
	return done, nil
}

// bytesOfOthers adds up the objects whose keys sort before and after the recordings, except the jobs' results for those.
func (in Instance) bytesOfOthers(ctx context.Context) (bytes int64, err error) {
	const afterRoot = "recordings0" // "0" follows "/"
	for _, after := range []string{"", afterRoot} {
		err = errors.Join(err, in.eachStored(ctx, "", after, func(o *objects.Info) bool {
			if after == "" && o.Key >= recorded.Folder {
				return false
			}
			if _, isSegment := jobResultOf(in.ID, o); !isSegment {
				bytes += o.Size
			}
			return true
		}))
	}
	return bytes, err
}
