package video

import (
	"math"
	"time"
)

// connection is the state of one ffmpeg of a Camera.
type connection struct {
	in      *feed
	frames  *pipeline
	packets *packetClock
	pace    pace
	clock   clock // of the frames, unless packets times them

	alive    func()    // resets the watchdog
	progress time.Time // see noteProgress

	count    int64 // of the frames so far
	first    time.Time
	firstPTS time.Duration

	hasDelivered bool
}

// noteProgress resets the watchdog if a packet has come since the previous call. At a low rate, a
// slow decoder takes longer from one frame to the next than the watchdog allows.
func (conn *connection) noteProgress() {
	if latest := conn.packets.latest(); !latest.Equal(conn.progress) {
		conn.progress = latest
		conn.alive()
	}
}

// deliver gives frames their times and delivers them, until the first error.
func (c *Camera) deliver(conn *connection) error {
	for c.relief.previous = (time.Time{}); ; {
		f, err := conn.frames.next()
		if err != nil {
			return err
		}
		if f.mark.leading || f.mark.ticks == math.MinInt64 { // a packet may lack its PTS
			f.Release()
			continue
		}

		conn.alive()
		f.Ticks, f.PTS = f.mark.ticks, ticksToDuration(f.mark.ticks)
		c.count(conn, f)

		hasTime, err := c.stamp(conn, &f)
		if err != nil {
			f.Release()
			return err
		}
		if !hasTime || !c.applyEffort(&f) {
			f.Release()
			continue
		}

		f.Errors, f.Damaged = f.mark.errors+int(conn.in.broken.Swap(0)), f.mark.smeared
		if f.Damaged || f.Late {
			f.Release()
		}
		f.Missed += int(conn.in.missed.Swap(0))
		f.Index, f.FromJPEG, f.Fallback = c.delivered, conn.in.stills || conn.in.isMJPEG, c.fallback
		f.First, conn.hasDelivered = !conn.hasDelivered, true
		c.delivered++
		c.Deliver(f, conn.frames.size)
	}
}

// count notes a frame of a connection, and measures the interval of those that were asked for.
func (c *Camera) count(conn *connection, f Frame) {
	conn.frames.process.log.worked(conn.count == 0)
	if conn.count == 0 {
		conn.first, conn.firstPTS, c.size = f.arrival, f.PTS, conn.frames.size
	} else if c.relief.effort == DecodeAsAsked {
		c.relief.interval = (f.PTS - conn.firstPTS) / time.Duration(conn.count)
	}
	conn.count++
}

// stamp sets a frame's Time and Late. It reports false while the clock is still being set.
func (c *Camera) stamp(conn *connection, f *Frame) (hasTime bool, err error) {
	if c.copiesOnly() && conn.clock.isReordered(f.PTS) {
		return c.stampReordered(conn, f), nil
	}

	// A keyframe without a PTS gets the DTS of the packet that pushes it out of the decoder.
	if conn.count == 1 && conn.packets.timesFrames && conn.packets.followsFirstKeyframe(f.Ticks) {
		return false, nil
	}

	packetAge, isPacketAgeKnown := conn.packets.ageOf(*f)
	age, hasTime := packetAge, isPacketAgeKnown
	isStray := age < -strayBy || age > maxHeldBack
	oldAfter := c.patience.oldAfter

	if conn.in.stills {
		age, hasTime, isStray = f.arrival.Sub(conn.in.began)-f.PTS, true, false
		conn.pace.note(f.arrival, age, true)
	} else if !conn.packets.timesFrames {
		arrival := f.arrival.Sub(conn.first)
		if age, err = conn.clock.age(arrival, f.PTS, conn.pace.lastIdle(conn.first)); err != nil {
			return false, err
		}
		if conn.packets.needsOtherStamps(&conn.clock) {
			return false, errWrongStamps
		}
		conn.pace.note(f.arrival, age, conn.clock.isCertain(arrival))

		isStray = conn.clock.strays > 0
		hasTime = conn.clock.isSet(arrival)
		if conn.clock.isWrong(arrival) { // nothing says how long the frame has waited
			oldAfter = min(oldAfter, maxLag)
		}
		age += c.threadDelay(conn.frames.process)

		// With B-frames, the camera and the decoder both hold pictures back. Only packets show for how long.
		if !c.copiesOnly() && !conn.packets.isInOrder() && !conn.clock.isWrong(arrival) {
			age, hasTime = packetAge, hasTime && isPacketAgeKnown
		}
	}

	// A handover may outlast the time after which a slow connection fails. Only late frames then show why no picture comes.
	backlog := conn.pace.backlog(time.Now())
	isOverdue := conn.packets.recording != nil && !c.RecordOnly && backlog > c.patience.oldAfter+c.patience.failAfter
	if !hasTime && !isOverdue {
		return false, nil
	}
	if isStray {
		age = 0
	}

	f.Time = c.times.next(f.arrival, f.arrival.Sub(c.started), age+conn.in.lag)
	f.Late = f.Late || (!c.RecordOnly && backlog > oldAfter)
	if !isStray && !f.Late {
		conn.packets.recordFrame(*f)
	}
	return true, nil
}

// stampReordered is like stamp for the packet of a B-frame. It comes after one that was captured later,
// so it can set no clock. Times never go back, so it follows that packet closely.
func (c *Camera) stampReordered(conn *connection, f *Frame) (hasTime bool) {
	if conn.hasDelivered {
		since := f.arrival.Sub(c.started)
		f.Time = c.times.next(f.arrival, since, since-c.times.latest)
	}
	return conn.hasDelivered
}

// applyEffort sets the fields that tell of reduced decoding. It reports false for a packet that
// stands for no frame that was asked for.
func (c *Camera) applyEffort(f *Frame) bool {
	f.Effort = c.relief.effort
	if f.Effort == DecodeAsAsked {
		return true
	}

	n := c.relief.framesUpTo(f.Time)
	f.Missed = max(n-1, 0)
	f.Late = f.Late || f.Effort == DecodeNothing
	return n > 0 || f.Effort == DecodeKeyframes
}
