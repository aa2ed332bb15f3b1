package video

import "time"

// maxTear is how far the two clocks of one reading may differ from those of the reading before.
const maxTear = 100 * time.Microsecond

// arrivalNow is like time.Now, for the arrival of a frame or a packet.
func arrivalNow() time.Time { return untorn(time.Now) }

// untorn returns a reading whose wall clock and monotonic clock are of the same instant. time.Now reads
// them in turn, and a busy machine may run another thread in between. A frame's age comes from one of
// them and is subtracted from the other, so its time would be off by that pause.
func untorn(read func() time.Time) time.Time {
	earlier := read()
	for {
		later := read()
		if tear := later.Round(0).Sub(earlier.Round(0)) - later.Sub(earlier); tear.Abs() <= maxTear {
			return earlier
		}
		earlier = later
	}
}
