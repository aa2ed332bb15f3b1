package placement

import (
	"cmp"
	"hash/crc32"
	"slices"
	"time"

	"github.com/framedb/framedb/client/wire"
)

const (
	// tryAfter is how long a camera may give no picture before other nodes try it.
	tryAfter = 10 * time.Second
	// lastChance is how long its own node may still connect after another has got a picture. A
	// camera that has just returned then stays, because its node retries at least every 5 s.
	lastChance = 7 * time.Second
	// leaveAfter is how long a node may fail to store or record before its sources leave. It
	// exceeds a failover of Redis.
	leaveAfter = 20 * time.Second
	// pictureWithin is the time in which a move brings a picture or is undone.
	pictureWithin = 35 * time.Second
	// maxRescues bounds the moves of a camera that keeps going dark for reasons that no probe shows.
	// They count until it has delivered for settledAfter.
	maxRescues   = 3
	settledAfter = 10 * time.Minute
	// missedRounds is how long a busy node may miss the probes without losing its trial.
	missedRounds = 5 * time.Second
	// triers is the number of nodes that try a camera at once. The next ones take over after trialTurn.
	triers    = 4
	trialTurn = 20 * time.Second
)

// gloom says in which way a camera fails on its node.
type gloom int

const (
	delivering gloom = iota
	noPicture        // the camera may be at fault
	notStored        // the node is at fault, here and below
	notRecorded
	notShared // other nodes cannot fetch its pixels
	stalled   // the disk hangs, and it is recorded or gives no picture
)

// watch is what the leader knows about one placed camera. Its methods decide whether the camera
// moves, and where to. They do no I/O and read no clock.
type watch struct {
	cluster wire.ClusterName
	arrived time.Time // when it was first seen there

	gloom   gloom
	since   time.Time // when it began to deliver, or to fail
	last    reading
	atStore reading // the last one that showed a stored frame, or a decoder that drops frames

	// These are the first and the latest round in which another node had a picture, or zero.
	seenAt, seenLast time.Time

	// home is the cluster where it has delivered last, unless it went dark there.
	home wire.ClusterName
	// returned says that it had to go back to a cluster that it should leave.
	returned bool
	rescues  []wire.ClusterName // where it was sent, with no lasting success so far
}

// newWatch begins with the benefit of the doubt, because a slow camera may store no frame for long.
func newWatch(c wire.ClusterName, r reading, now time.Time) *watch {
	return &watch{cluster: c, arrived: now, since: now, last: r, atStore: r}
}

// arrive notes that the camera has moved, whoever has moved it.
func (w *watch) arrive(c wire.ClusterName, now time.Time) {
	*w = watch{cluster: c, arrived: now, gloom: noPicture, since: now, home: w.home, rescues: w.rescues}
}

// observe takes a reading. handicap is how its node fails the camera in a way that no reading shows.
func (w *watch) observe(r reading, handicap gloom, now time.Time) {
	if r.Decoded < w.last.Decoded {
		w.atStore = reading{} // the counts have started again
	}

	// A busy processor moves no camera. It would lose video on the way, and overload the next node.
	if r.Stored > w.last.Stored || r.TooSlow {
		w.atStore = r
	}
	w.last = r

	// One frame may be on its way, or a slow camera may have lost one.
	isStored := r.Decoded-w.atStore.Decoded <= 1
	next := handicap
	switch {
	case handicap == stalled: // its ffmpeg may wait for the disk, and still count as streaming
	case (!r.Streaming && !r.TooSlow) || (!isStored && r.Damaged > w.atStore.Damaged):
		next = noPicture
	case !isStored:
		next = notStored
	}

	if (next == delivering) != (w.gloom == delivering) {
		w.since, w.seenAt = now, time.Time{}
	}
	w.gloom = next

	if r.Streaming && isStored && w.atStore.Stored > 0 {
		w.home = w.cluster
	}
	if next == delivering && !w.returned && now.Sub(w.since) >= settledAfter {
		w.rescues = nil
	}
}

// lose notes a round without a reading. What could not be seen does not count as darkness, but a
// busy node that misses some rounds does not start its time again.
func (w *watch) lose(gap time.Duration) {
	w.since = w.since.Add(gap)
}

// needsTrial reports whether the camera may move only to a node that has got a picture from it.
// Otherwise the picture on its own node shows that it works.
func (w *watch) needsTrial() bool {
	return w.gloom == noPicture || (w.gloom == stalled && !w.last.Streaming) || w.returned
}

// wantsOut reports whether the camera should look for another node.
func (w *watch) wantsOut(now time.Time) bool {
	switch {
	case w.returned, w.gloom == stalled:
		return true
	case w.gloom == noPicture:
		return now.Sub(w.since) >= tryAfter
	}
	return w.gloom != delivering && now.Sub(w.since) >= leaveAfter
}

// options returns the clusters that the camera may go to. usable says whether a cluster's agent
// and Redis have answered. That is enough for its home, which may be on a draining node.
func (w *watch) options(source wire.SourceID, k kind, l layout, usable func(*cluster) bool, now time.Time) (list layout) {
	own := l.named(w.cluster)
	if own == nil || !w.wantsOut(now) {
		return nil
	}

	// Cameras lock an account after a few wrong logins, so only a move is undone.
	isLocking := w.last.LoginRefused
	if isLocking && now.Sub(w.arrived) > pictureWithin {
		return nil
	}

	for _, c := range l {
		isOther := c != own && c.name != w.home && (c.node != own.node || !w.needsTrial())
		if isOther && !isLocking && c.takes(k) && usable(c) && len(w.rescues) < maxRescues && !slices.Contains(w.rescues, c.name) {
			list = append(list, c)
		}
	}

	// Each camera begins with other nodes, so that they share the trials.
	if w.needsTrial() && len(list) > triers {
		turn := int(now.Sub(w.since) / trialTurn)
		first := (int(crc32.ChecksumIEEE([]byte(source))>>8) + turn*triers) % len(list)
		list = slices.Concat(list[first:], list[:first])[:triers]
	}

	if home := l.named(w.home); home != nil && home != own && home.refuses&k == 0 && !home.node.isFull() && usable(home) {
		list = append(list, home)
	}
	return list
}

// choose returns where the camera goes now, or nil. sees says whether a node has got its picture.
func (w *watch) choose(k kind, options layout, sees func(wire.NodeName) bool, now time.Time) *cluster {
	if w.needsTrial() {
		options = slices.DeleteFunc(slices.Clone(options), func(c *cluster) bool { return !sees(c.node.name) })
	}
	if now.Sub(w.seenLast) > missedRounds {
		w.seenAt = time.Time{}
	}
	if len(options) == 0 {
		return nil
	}

	w.seenAt, w.seenLast = cmp.Or(w.seenAt, now), now
	if w.gloom == noPicture && now.Sub(w.seenAt) < lastChance {
		return nil
	}

	// Only its home can be closed, and it is the last resort.
	return cmp.Or(options.emptiest(k), options[0])
}

// rescue notes a move that choose has decided.
func (w *watch) rescue(to *cluster, now time.Time) {
	if to.name != w.home {
		w.rescues = append(w.rescues, to.name)
	}
	if w.home == w.cluster && (w.gloom == noPicture || w.gloom == notStored || w.gloom == stalled) {
		w.home = ""
	}

	w.arrive(to.name, now)
	w.returned = !to.open
}

// cause says why the camera leaves. It is empty for one that only completes a drain.
func (w *watch) cause() string {
	switch w.gloom {
	case noPicture:
		return "it gave no picture there: " + cmp.Or(w.last.Trouble, "it did not start in time")
	case notStored:
		return "its frames were not stored there: " + cmp.Or(w.last.Trouble, "Redis did not take them in time")
	case notRecorded:
		return "it was not recorded there: the disk is full"
	case stalled:
		return "the node's disk hung"
	case notShared:
		return "other nodes could not fetch its pixels: the node's API port was blocked"
	}
	return ""
}

func (l layout) named(name wire.ClusterName) *cluster {
	if i := slices.IndexFunc(l, func(c *cluster) bool { return c.name == name }); i >= 0 {
		return l[i]
	}
	return nil
}
