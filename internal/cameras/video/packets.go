package video

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// noTimestamp is ffmpeg's value for a timestamp that a packet lacks.
const noTimestamp = math.MinInt64

// packetQuery selects the packets of a file. The video is stream 0.
type packetQuery struct {
	program       string
	before, after []string // ffmpeg's arguments around the input
}

// eachPacket reads packets without decoding them, and gives their times in ticks. It reports
// whether the demuxer has skipped data.
func (f File) eachPacket(ctx context.Context, q packetQuery, visit func(packet)) (skipped bool, err error) {
	r, w := io.Pipe()
	p := f.reader()
	p.program, p.stdout = q.program, w
	p.args = slices.Concat(quietArgs(), q.before, p.args, []string{"-map", "0:" + cmp.Or(f.track, "V:0")}, q.after, strings.Fields("-c copy -f framecrc pipe:1"))

	var work errgroup.Group
	work.Go(func() error {
		defer w.Close()
		if err := p.start(ctx); err != nil {
			return err
		}
		return p.wait()
	})

	timeBases := map[int64]float64{} // of each stream, in ticks
	for lines := bufio.NewScanner(r); lines.Scan(); {
		var stream, num, den int64
		if found, err := parsePacket(lines.Text()); err == nil {
			visit(found.scaled(timeBases[found.stream]))
		} else if n, _ := fmt.Sscanf(lines.Text(), "#tb %d: %d/%d", &stream, &num, &den); n == 3 && den > 0 {
			timeBases[stream] = ticksPerSecond * float64(num) / float64(den)
		}
	}
	r.Close()

	err = work.Wait()
	return p.log.health.skipped != nil, err
}

func (p packet) scaled(factor float64) packet {
	for _, t := range []*int64{&p.dts, &p.pts, &p.duration} {
		if *t != noTimestamp {
			*t = int64(math.Round(float64(*t) * factor))
		}
	}
	return p
}

// extent is how far the packets of a file reach.
type extent struct {
	pictures                  int64
	lastPicture, lastKeyframe time.Duration
	end                       time.Duration // of the longest track
}

// measure reads the packets from the keyframe before a position on.
func (f File) measure(ctx context.Context, program string, from time.Duration) (e extent, err error) {
	q := packetQuery{program, seekArgs(from), strings.Fields("-map 0:a? -map 0:s? -map 0:v")}
	_, err = f.eachPacket(ctx, q, func(p packet) {
		ticks := max(p.pts, p.dts) // AVI has no PTS
		if ticks < 0 {
			return
		}

		e.end = max(e.end, ticksToDuration(ticks+p.duration))
		if p.stream != 0 || p.discarded {
			return
		}

		e.pictures++
		e.lastPicture = max(e.lastPicture, ticksToDuration(ticks))
		if p.key {
			e.lastKeyframe = max(e.lastKeyframe, ticksToDuration(ticks))
		}
	})
	return e, err
}
