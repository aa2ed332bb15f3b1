package video

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"
)

// What ffmpeg says about damaged video. It exits with 0 all the same.
var (
	// brokenPicture: the next picture is wrong, even if it is a keyframe.
	brokenPicture = regexp.MustCompile(`corrupt decoded frame|error while decoding MB|Invalid NAL unit size|RTP: missed`)
	// missingReference: the pictures up to the next keyframe are gray or smeared.
	missingReference = regexp.MustCompile(`Could not find ref with POC|first frame is no keyframe`)
	// lostPacket: a packet gave no picture, whatever the codec.
	lostPacket = regexp.MustCompile(`Error while decoding stream|Error submitting packet to decoder|Decoding error|partial file`)
	// badSlice: a part of a picture is wrong. Not each decoder marks such a picture as corrupt.
	badSlice = regexp.MustCompile(`decode_slice_header error|Error at MB|damaged at|cu_qp_delta|CABAC_MAX_BIN|error (count|dc|y=)|bad vlc`)
	// sideRemark is about the data beside the pictures, and so explains no gap.
	sideRemark = regexp.MustCompile(`SEI|VUI|VPS|APP fields|[Oo]verread|mmco|number of reference frames|hwaccel|[Hh]ardware|EOI missing`)
	// openStart is harmless before the first frame: frames after a keyframe may refer to earlier ones.
	openStart = regexp.MustCompile(`co located POCs|[Rr]eference picture`)

	// videoDecoder and skippingDemuxer match components. Such a demuxer reports an error where it
	// searches for the next packet. From ffmpeg 8.1 on, its name follows that of the input.
	videoDecoder    = regexp.MustCompile(`^(h26[34]|hevc|mjpeg|(ms)?mpeg[124]|vp[89]|theora|wmv|vc1|av1|libdav1d)`)
	skippingDemuxer = regexp.MustCompile(`\b(matroska|flv|asf|ogg|nut|mxf|dhav|ivf|gif|apng|yuv4mpeg)`)
	// unreadData: any demuxer has given up, or has lost its place. ffmpeg 5.1 names only the input.
	unreadData = regexp.MustCompile(`^Error during demuxing|^(file|concatf):.*: [A-Z][^:]*$|sync lost`)
)

const (
	// maxSmear is how long pictures count as wrong after damage if no keyframe comes. Streams with
	// intra refresh have none, and heal within seconds.
	maxSmear = 30 * ticksPerSecond
	// gapReach is how long after a complaint a gap in the timestamps is put down to it. ffmpeg
	// reads that far ahead.
	gapReach = 7 * ticksPerSecond
	// maxHabits bounds health.habits.
	maxHabits = 16
)

// mark is what the messages say about a frame that ffmpeg writes.
type mark struct {
	ticks   int64 // as the input has them: they may repeat, jump and go back
	leading bool  // it precedes the first keyframe
	smeared bool  // it follows damage
	errors  int   // decoding errors since the previous mark
	count   int64 // of the decoded frames up to this one, without the leading ones
	damaged bool  // frames before it may be missing
	// A gap in the timestamps, or a longJump, lies anywhere before it.
	afterGap, afterJump bool
	afterJoint          bool   // see noteOggJoint
	size                string // of the decoded picture; empty without plan.sizeReport
}

// damage is where a video is first damaged. It is never changed, so that copies of health can share it.
type damage struct {
	from, to time.Duration // equal, unless frames are missing between them
	reason   string
}

// health follows the decoded frames and ffmpeg's complaints, in their order.
type health struct {
	// strict says that the video begins with a keyframe, so that early errors are damage too.
	strict bool
	// format is ffmpeg's name of a file's container, and headerErrors is the number of errors that
	// the demuxer reports for the header alone.
	format       string
	headerErrors int

	marks      []mark // of the written frames that nobody has taken yet
	size       string // see mark
	frames     int64  // decoded, whether written or not
	last, step int64  // the ticks of the latest frame, and their latest increase
	highest    int64  // of all ticks
	gap        damage // the longest step that was much longer than the one before
	hasJump    bool   // a step was a longJump
	count      int64  // of the frames that are not leading

	begun, leading  bool
	broken, smeared bool
	failed          bool // an error belongs to the next frame
	errors          int

	first        *damage
	suspect      string // a complaint that is damage if frames are missing after it
	complainedAt int64

	hasJoint, rejectsHeader bool // see noteOggJoint

	demuxerErrors int
	skipped       *damage  // where the demuxer has first skipped data, which need not be video
	remark        string   // the first error that is no damage by itself
	habits        []string // the decoder's errors before the first frame, which each header may repeat
}

func (h *health) hasGap() bool { return h.gap.to > h.gap.from }

// atGap moves damage whose position is vague to the longest gap, if there is one.
func (h *health) atGap(d damage) *damage {
	if h.hasGap() {
		d.from, d.to = h.gap.from, h.gap.to
	}
	return &d
}

func (h *health) complained(component, text string, isError bool) {
	if h.noteOggJoint(text) {
		return
	}

	begun := h.begun || h.strict
	switch {
	case brokenPicture.MatchString(text):
		h.broken = true
	case missingReference.MatchString(text):
		if h.leading, h.smeared = !h.begun, h.begun; !begun {
			return
		}
	case h.isSkip(component, text, isError):
		h.noteSkip(text)
		return
	case !isError || (h.frames == 0 && openStart.MatchString(text)):
		return
	case !lostPacket.MatchString(text) && !badSlice.MatchString(text) && !openStart.MatchString(text):
		h.noteRemark(component, text)
		return
	case !begun:
		return
	}
	h.failed, h.complainedAt = true, h.last
	if h.first == nil {
		at := ticksToDuration(h.last)
		h.first, h.suspect = &damage{at, at, text}, text
	}
}

// isSkip reports whether a message says that the demuxer has left out data.
func (h *health) isSkip(component, text string, isError bool) bool {
	if strings.HasPrefix(text, "Packet corrupt") {
		return h.format != "mpegts" // there it is also said where two whole files are joined
	}
	return unreadData.MatchString(text) || (isError && skippingDemuxer.MatchString(component))
}

func (h *health) noteSkip(text string) {
	h.demuxerErrors++
	h.remark = cmp.Or(h.remark, text)

	if h.demuxerErrors > h.headerErrors && h.skipped == nil {
		at := ticksToDuration(h.last)
		h.skipped = &damage{at, at, text}
	}
}

// noteRemark notes an error that is damage only if frames are missing after it.
func (h *health) noteRemark(component, text string) {
	if !videoDecoder.MatchString(component) {
		return
	}
	h.remark = cmp.Or(h.remark, text)

	switch {
	case sideRemark.MatchString(text) || slices.Contains(h.habits, text):
	case h.frames > 0:
		h.suspect, h.complainedAt = text, h.last
	case len(h.habits) < maxHabits:
		h.habits = append(h.habits, text)
	}
}

// decoded notes a frame. ffmpeg writes only those that are selected.
func (h *health) decoded(ticks int64, key, selected bool) {
	if h.frames == 0 {
		h.complainedAt = ticks
	}
	if step := ticks - h.last; h.frames > 0 && step > 0 {
		if h.step > 0 && 2*step > 3*h.step {
			h.noteGap(h.last+h.step, ticks)
		}
		h.hasJump = h.hasJump || step > longJump
		h.step = step
	}
	h.frames, h.last, h.highest = h.frames+1, ticks, max(h.highest, ticks)
	h.leading = h.leading && !key
	if !h.leading {
		h.begun, h.count = true, h.count+1
	}
	h.smeared = h.broken || h.smeared && !key && ticks-h.complainedAt < maxSmear
	if h.failed {
		h.errors++
	}
	if h.broken, h.failed = false, false; selected {
		damaged := h.first != nil || (h.skipped != nil && h.hasGap())
		h.marks = append(h.marks, mark{ticks, h.leading, h.smeared, h.errors, h.count, damaged, h.hasGap(), h.hasJump, h.hasJoint, h.size})
		h.errors = 0
	}
}

// noteGap notes a gap in the timestamps. Soon after a complaint, it means that frames are missing.
func (h *health) noteGap(from, to int64) {
	gap := &damage{ticksToDuration(from), ticksToDuration(to), h.suspect}
	if gap.to-gap.from > h.gap.to-h.gap.from {
		h.gap = *gap
	}
	if h.suspect == "" || h.last-h.complainedAt >= gapReach {
		return
	}

	switch d := h.first; {
	case d == nil || d.from == d.to && gap.from-d.from < ticksToDuration(gapReach):
		h.first = gap
	case gap.from >= d.to && gap.from-d.to < time.Second/2: // single frames survive at the edges of a hole
		h.first = &damage{d.from, gap.to, d.reason}
	}
}
