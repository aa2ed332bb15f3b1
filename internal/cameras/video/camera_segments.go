package video

import (
	"path/filepath"
	"strings"
)

// segmentOutput returns the arguments that copy the video into files of about ten seconds.
func segmentOutput(dir string) []string {
	// Without the time base, ffmpeg 6 gives the filter timestamps that count whole frames.
	args := strings.Fields("-map 0:v:0 -c copy -time_base 1:90000 -bsf:v " + segmentStamps() +
		" -avoid_negative_ts disabled -f segment -segment_time 10 -segment_format mpegts " +
		"-segment_format_options mpegts_copyts=1:flush_packets=1:avoid_negative_ts=disabled")
	return append(args, "file:"+filepath.Join(strings.ReplaceAll(dir, "%", "%%"), "%06d.ts"))
}

// segmentStamps returns the filter that gives each packet timestamps which the muxer accepts.
//
// With B-frames, ffmpeg cannot guess a missing PTS, and the filter sees only one packet ahead. So such
// a packet gets a PTS one tick after its DTS, by which recording.StampVideo finds and replaces it.
func segmentStamps() string {
	const (
		// Variable 0 says that the video has B-frames and begins without a PTS, as over RTP at a keyframe.
		// Variable 1 says that B-frames have been seen.
		observe = "if(eq(N,0),st(0,eq(PTS,NOPTS)*lt(DTS,max(NEXT_PTS,0))));st(1,ld(1)+ld(0)+gt(PTS,DTS));"

		// After such a start, ffmpeg's guesses of the first DTS are too late, and it would move each
		// PTS up to them. They are replaced by ticks 5 s earlier, before any B-frame.
		isEarly  = "ld(0)*lte(N,5)"
		earlyDTS = "if(eq(N,0),DTS-5*90000,PREV_OUTDTS+1)"

		// ffmpeg moves a DTS that does not grow by one tick, so the mark keeps a distance of two.
		isUnstamped  = "gt(ld(1),0)*eq(PTS,NOPTS)"
		unstampedDTS = "max(DTS,PREV_OUTDTS+2)"

		// A packet that is stamped later than the next one would hold back the timestamps of all others.
		isStray  = "gt(DTS,NEXT_DTS)*gt(NEXT_DTS,PREV_OUTDTS)"
		strayDTS = "NEXT_DTS-1"
	)

	choose := func(condition, then, otherwise string) string {
		return "if(" + condition + "," + then + "," + otherwise + ")"
	}
	usualDTS, usualPTS := choose(isStray, strayDTS, "DTS"), choose(isStray, strayDTS, "PTS")
	dts := choose(isEarly, earlyDTS, choose(isUnstamped, unstampedDTS, usualDTS))
	pts := choose(isUnstamped, dts+"+1", choose(isEarly, "PTS", usualPTS))
	return strings.ReplaceAll("setts=pts="+observe+pts+":dts="+observe+dts, ",", `\,`)
}
