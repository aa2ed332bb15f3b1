package groups

import "fmt"

// gaps is what a group of a chain must be told, and what the frames that it has finished have told it.
type gaps struct {
	missed       int64 // frames without the group's size
	missedBefore int64 // what its stage was told
	optional     int64 // the part of missedBefore that may have preceded the group's subscription
	owesRestart  bool

	dropped, droppedBefore int64
}

// owe records that a frame was written or forwarded to a group.
func (c *chain) owe(l *link, h *hop) {
	if c.origin.frames[h.number].sizes[l.hello.Size] == nil {
		l.missed++
		return
	}

	l.owed = append(l.owed, h)
}

// passGaps records the reports of a frame that a group finishes, and owes them to the group's readers.
func (c *chain) passGaps(l *link, h *hop, isForwarded bool) {
	l.dropped += h.got.Dropped
	l.droppedBefore += h.got.DroppedBefore
	if h.got.Restarted {
		l.owesRestart = false
	}

	// On a former cluster, a new reader is subscribed with the first forwarded frame at the latest.
	isSubscribed := isForwarded || !c.joinedAfterMove
	for _, reader := range c.readersOf(l) {
		reader.missedBefore += h.got.Dropped + h.got.DroppedBefore
		if !isSubscribed {
			reader.optional += h.got.Dropped + h.got.DroppedBefore
		}
		if h.got.Restarted && isSubscribed && !h.doubtful {
			reader.owesRestart = true
		}
	}
}

// checkGaps checks, when the chain is drained, that each group was told what it and the stages before it have missed.
func (c *chain) checkGaps() error {
	for _, l := range c.links {
		switch {
		case l.owesRestart:
			return fmt.Errorf("%v got no frame with restarted", l)
		case c.damaged:
		case l.dropped != l.missed:
			return fmt.Errorf("%v got dropped %d, want %d", l, l.dropped, l.missed)
		case l.droppedBefore > l.missedBefore || l.droppedBefore < l.missedBefore-l.optional:
			return fmt.Errorf("%v got dropped_before %d, want %d, of which %d are optional", l, l.droppedBefore, l.missedBefore, l.optional)
		}
	}

	return nil
}
