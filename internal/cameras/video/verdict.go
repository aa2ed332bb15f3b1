package video

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"time"
)

// This file judges whether the decoded frames were the whole video. ffmpeg ends a truncated or
// damaged file with exit code 0.

// tolerance is how much shorter than its declared duration a file may be.
const tolerance = 500 * time.Millisecond

// health returns a copy of what ffmpeg has said so far.
func (r *fileReader) health() (h health) {
	r.pipeline.process.withHealth(func(current *health) { h = *current })
	return h
}

// finish returns io.EOF if the frames were the whole video.
func (r *fileReader) finish() error {
	h := r.health()
	if h.frames == 0 { // a wrapper hides ffmpeg's messages
		h.last, h.highest, h.begun = r.timeline.last, r.timeline.last, r.taken > 0
	}
	r.end = ticksToDuration(max(h.last+r.timeline.offset, r.timeline.last)) + cmp.Or(ticksToDuration(h.step), r.file.interval)

	err, found := r.result, h.first
	if err == io.EOF {
		found, err = r.findDamage(&h, true)
		if err == nil {
			err = r.checkEnd(&h, found != nil)
		}
	}
	if found != nil && r.ctx.Err() == nil && !errors.Is(err, ErrUnreadable) && !errors.Is(err, ErrTruncated) {
		err = r.damageError(found)
	}

	if r.file.Duration > 0 && !r.timeline.repaired && (err != nil || r.plan.Keyframes || r.plan.skipUnreferenced) {
		r.end = max(r.file.Duration, ticksToDuration(r.timeline.last+1)) // the last frames were not decoded
	}
	return cmp.Or(err, io.EOF)
}

// finishPeriod returns io.EOF, unless the video was damaged before the period's end.
func (r *fileReader) finishPeriod() error {
	h := r.health()
	r.end = max(r.file.Duration, r.file.period.To)

	found, err := r.findDamage(&h, false)
	if found != nil && found.from < r.file.period.To {
		return r.damageError(found)
	}
	return cmp.Or(err, io.EOF)
}

func (r *fileReader) damageError(d *damage) error {
	where := fmt.Sprintf("near %.1f s", d.from.Seconds())
	if d.to > d.from {
		where = fmt.Sprintf("from %.1f s to %.1f s", d.from.Seconds(), d.to.Seconds())
	}
	return fmt.Errorf("%w %s (%s); the frames up to the next keyframe may have wrong pixels", ErrDamaged, where, quotable(d.reason, r.pipeline.process.secrets))
}

// findDamage asks the decoder, the demuxer and the container's structure. It returns nil if all
// agree that no frame is missing or wrong. atEnd says that ffmpeg has read the file to its end.
func (r *fileReader) findDamage(h *health, atEnd bool) (*damage, error) {
	if h.first != nil {
		return h.first, nil
	}

	// The demuxer reads ahead, so what it has skipped may lie behind a period.
	if h.skipped != nil && (atEnd || h.hasGap()) {
		if complete, err := r.hasDeclaredFrames(); err != nil || !complete {
			return h.atGap(*h.skipped), err
		}
	}

	if !r.mayHideHole(h, atEnd) {
		return nil, nil
	}
	found, err := r.structure()
	switch {
	case err != nil || found.hole != nil:
		return found.hole, err
	case found.end == chainBroken || (found.end == chainSkipped && h.hasGap()) || (found.end == chainCut && atEnd):
		return r.damageAtByte(h, found.fault)
	}
	return nil, nil
}

// damageAtByte describes a fault in a chain of chunks. It returns nil if that has cost no frame.
func (r *fileReader) damageAtByte(h *health, offset int64) (*damage, error) {
	f, reason := r.file, fmt.Sprintf("data is missing at byte %d", offset)
	if f.format != "avi" || f.Duration == 0 {
		at := ticksToDuration(h.highest)
		return h.atGap(damage{at, at, reason}), nil
	}

	// The frames of AVI move up into a hole. If they reach the end, its writer has only left bytes between chunks.
	e, err := f.measure(r.ctx, r.plan.FFmpeg, 0)
	if err != nil || e.lastPicture+f.interval*3/2 >= f.Duration {
		return nil, err
	}
	at := time.Duration(float64(f.Duration) * float64(offset) / float64(f.size))
	return &damage{at, at, reason}, nil
}

// mayHideHole reports whether the timestamps leave room for a hole, so that it pays to read the file again.
func (r *fileReader) mayHideHole(h *health, atEnd bool) bool {
	switch r.file.format {
	case "asf":
		return true
	case "avi":
		if !atEnd {
			return r.file.content == nil // of a stored video, a period reads only its part
		}
		return time.Duration(h.count)*r.file.interval+r.file.interval/2 < r.file.Duration || r.file.Duration == 0
	case "mov", "ogg": // ffmpeg takes a hole for the end
		return atEnd || h.hasGap()
	}
	return h.hasGap()
}

// hasDeclaredFrames reports whether the file has a picture for each interval of its declared
// duration. The bytes that the demuxer has skipped were then no video.
func (r *fileReader) hasDeclaredFrames() (bool, error) {
	f := r.file
	if f.Duration == 0 || f.interval == 0 || f.startsLate {
		return false, nil
	}

	e, err := f.measure(r.ctx, r.plan.FFmpeg, 0)
	slack := f.interval / 2
	return e.end+slack >= f.Duration && time.Duration(e.pictures)*f.interval-slack >= e.lastPicture-f.firstPTS, err
}

// checkEnd compares the last decoded frame with the declared duration. It corrects a duration that
// the whole file disproves.
func (r *fileReader) checkEnd(h *health, isDamaged bool) error {
	last := ticksToDuration(h.highest)
	switch {
	case !h.begun:
		return fmt.Errorf("%w: no picture could be decoded", ErrTruncated)
	case r.file.cut:
		return fmt.Errorf("%w: it ends at %.1f s, before its data is complete", ErrTruncated, last.Seconds())
	case last+tolerance >= r.file.Duration:
		return nil
	}

	// The gap is harmless if the sound is longer, the last picture stands, or the end was skipped.
	e, err := r.file.measure(r.ctx, r.plan.FFmpeg, r.seek)
	if err != nil {
		return err
	}
	if r.plan.Keyframes {
		e.lastPicture = e.lastKeyframe
	}

	cutOff := fmt.Errorf("%w: it ends at %.1f s of %.1f s", ErrTruncated, last.Seconds(), r.file.Duration.Seconds())
	switch {
	case last+tolerance < e.lastPicture:
		return cutOff
	case e.end+tolerance >= r.file.Duration:
		return nil
	}

	// If the data ends in good order, the duration is a placeholder, or that of something else.
	found, err := r.structure()
	switch {
	case err != nil || (isDamaged && found.end == chainBroken):
		return err
	case isDamaged || found.end != chainWhole:
		return cutOff
	}
	r.file.Duration = e.end
	return nil
}
