package video

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// containers are the formats that a file may have. Playlists are not among them, because they
// would make ffmpeg open other files.
const containers = "mov,matroska,avi,mpegts,mpeg,flv,asf,ogg,mxf,nut,dv,dhav,ivf,yuv4mpegpipe,h264,hevc,m4v,mpegvideo,gif,apng"

// Probe reads the header of a file. The empty program means "ffmpeg" in PATH. It asks the ffprobe
// beside that program, or else reads ffmpeg's report, which says less.
//
// Errors: ErrNotVideo, images.ErrNoFFmpeg, those of os.Open, ctx's.
func Probe(ctx context.Context, program, path string) (File, error) {
	if info, err := os.Stat(path); err != nil {
		return File{}, err
	} else if !info.Mode().IsRegular() { // a pipe cannot be read twice
		return File{}, fmt.Errorf("%w: it is no regular file", ErrNotVideo)
	}
	file, err := os.Open(path)
	if err != nil {
		return File{}, err
	}
	defer file.Close()
	size, err := file.Seek(0, io.SeekEnd)
	if err != nil {
		return File{}, err
	}
	return File{Path: path}.probe(ctx, program, io.NewSectionReader(file, 0, size))
}

// ProbeContent is like Probe, for a video that is no local file. Only the ranges that ffmpeg needs
// are read, possibly at the same time.
//
// Errors: those of Probe; ErrUnreadable, also from the file's Decoder.
func ProbeContent(ctx context.Context, program string, content *io.SectionReader) (File, error) {
	if content.Size() == 0 {
		return File{}, fmt.Errorf("%w: it is empty", ErrNotVideo)
	}
	return File{content: content}.probe(ctx, program, content)
}

// probe completes a File that only names its input.
func (f File) probe(ctx context.Context, program string, data *io.SectionReader) (File, error) {
	program, err := Find(program)
	if err != nil {
		return File{}, err
	}
	var out bytes.Buffer
	p, path := f.reader(), f.Path
	input, url := p.args, p.secrets[0]
	p.program, p.args, p.stderr = program, []string{"-nostdin", "-hide_banner"}, &out
	parse := func(text string) (File, bool) { return parseReport(strings.ReplaceAll(text, url, "")) }
	if ffprobe, err := exec.LookPath(filepath.Join(filepath.Dir(program), "ffprobe")); err == nil {
		p.program, p.stdout, p.stderr, parse = ffprobe, &out, nil, parseJSON
		p.args = strings.Fields("-v " + logLevel + " -max_pixels 67108864 -of json -select_streams V -read_intervals %+#1 -show_entries " + probeEntries)
	}
	p.args = append(p.args, input...)
	if err := p.start(ctx); err != nil {
		return File{}, err
	}
	if err := p.wait(); ctx.Err() != nil || errors.Is(err, ErrUnreadable) { // ffmpeg always fails, because it has no output
		return File{}, cmp.Or(ctx.Err(), err)
	}
	f, hasVideo := parse(out.String())
	if !hasVideo {
		if p.stderr != nil {
			p.log.writeLocked(out.Bytes()) // the process has ended
		}
		return File{}, fmt.Errorf("%w: %s", ErrNotVideo, refusal(p, f.format))
	}
	// For other formats, ffmpeg only estimates the duration. The writers of IVF disagree on its unit,
	// but nothing else tells whether zeros at the end have replaced frames.
	isDeclared := slices.Contains([]string{"mov", "matroska", "avi", "flv", "asf", "mxf"}, f.format) || (f.format == "ivf" && endsWithZeros(data))
	if !isDeclared || p.log.estimated || strings.Contains(out.String(), estimating) {
		f.Duration = 0
	}
	f.Path, f.content, f.cut = path, p.content, isCut(data, f.format)
	f.size = data.Size()
	if f.format == "ogg" {
		if err := f.hideOggPadding(); err != nil {
			return File{}, err
		}
	}

	if p.log.health.demuxerErrors > 0 || p.stderr != nil {
		f.headerErrors, err = f.countHeaderErrors(ctx, program)
	}
	return f, err
}

// countHeaderErrors lets ffmpeg read the header and no packet.
func (f File) countHeaderErrors(ctx context.Context, program string) (int, error) {
	p := f.reader()
	p.program = program
	p.args = slices.Concat(quietArgs(), []string{"-nofind_stream_info"}, p.args)
	if err := p.start(ctx); err != nil {
		return 0, err
	}

	_ = p.wait() // it fails, because it has no output
	return p.log.health.demuxerErrors, ctx.Err()
}

var (
	notWhitelisted = regexp.MustCompile(`not on whitelist|Not detecting m3u8`)
	noIndex        = regexp.MustCompile(`moov atom not found`)
)

// refusal says why a file is no video.
func refusal(p *process, format string) string {
	switch {
	case format != "":
		return "it has no video track"
	case p.log.matches(notWhitelisted):
		return "playlists and this format are not read; give a file such as MP4, MKV, AVI or MPEG-TS"
	case p.log.matches(noIndex):
		return "this MP4 has no index; it is cut off or still being written"
	}
	return strings.ReplaceAll(p.lastMessages(), "...: ", "")
}

// isCut tells from a file's length whether it is cut off.
func isCut(data *io.SectionReader, format string) bool {
	switch format {
	case "gif", "apng":
		_, err := images.NewScanner(io.NewSectionReader(data, 0, data.Size()), 0).Next()
		return err != nil && wire.CodeOf(err) == wire.CodeMalformed
	case "avi": // ffmpeg scales its duration to hide that
		var head [8]byte
		_, _ = data.ReadAt(head[:], 0) // ffmpeg judges a shorter file
		declared := binary.LittleEndian.Uint32(head[4:])
		isPlaceholder := declared == math.MaxUint32 || declared == math.MaxInt32
		return !isPlaceholder && int64(declared) > data.Size()
	case "mpegts":
		var tail [204]byte // the longest packet
		_, _ = data.ReadAt(tail[:], data.Size()-int64(len(tail)))
		return tail[0] != tsSync && tail[len(tail)-tsPacket] != tsSync
	}
	return false
}

// endsWithZeros reports whether a file ends with more zeros than an encoder leaves.
func endsWithZeros(data *io.SectionReader) bool {
	var tail, zeros [64]byte
	n, _ := data.ReadAt(tail[:], data.Size()-int64(len(tail))) // ffmpeg reports a file that cannot be read
	return n == len(tail) && tail == zeros
}

// Each packet of MPEG-TS has tsPacket bytes, and begins with tsSync.
const (
	tsPacket = 188
	tsSync   = 0x47
)

const probeEntries = "format=format_name,start_time,duration:format_tags=creation_time:packet=flags:stream_disposition=default:" +
	"stream=index,codec_name,width,height,pix_fmt,color_transfer,has_b_frames,avg_frame_rate,r_frame_rate,start_time,nb_frames,field_order"

// probed is ffprobe's output for probeEntries.
type probed struct {
	Format struct {
		Name     string `json:"format_name"`
		Start    string `json:"start_time"`
		Duration string
		Tags     struct {
			Created string `json:"creation_time"`
		}
	}
	Packets []struct{ Flags string }
	Streams []struct {
		Index, Width, Height int
		Codec                string `json:"codec_name"`
		Pixels               string `json:"pix_fmt"`
		Transfer             string `json:"color_transfer"`
		Reordered            int    `json:"has_b_frames"`
		Rate                 string `json:"avg_frame_rate"`
		BaseRate             string `json:"r_frame_rate"`
		Start                string `json:"start_time"`
		Frames               string `json:"nb_frames"`
		FieldOrder           string `json:"field_order"`
		Disposition          struct{ Default int }
	}
}

// parseJSON also reports whether the file has a video track.
func parseJSON(text string) (f File, hasVideo bool) {
	var p probed
	if json.Unmarshal([]byte(text), &p) != nil {
		return f, false
	}
	if f.format, _, _ = strings.Cut(p.Format.Name, ","); len(p.Streams) == 0 {
		return f, false
	}
	s := p.Streams[0]
	for _, other := range p.Streams {
		if other.Disposition.Default > s.Disposition.Default { // players show this one
			s = other
		}
	}
	f.setTimes(p.Format.Tags.Created, p.Format.Start+"s", p.Format.Duration+"s")
	f.track, f.transfer, f.isYUV = strconv.Itoa(s.Index), s.Transfer, strings.HasPrefix(s.Pixels, "yuv")
	f.beginsWithKeyframe = len(p.Packets) > 0 && strings.HasPrefix(p.Packets[0].Flags, "K")
	f.width, f.height = s.Width, s.Height
	f.hasBFrames = s.Codec == "h264" && s.Reordered > 0
	f.interval = cmp.Or(intervalOf(s.Rate), intervalOf(s.BaseRate))
	f.codec, f.isReordered = s.Codec, s.Reordered > 0

	// Only in MP4 is the average rate that of all frames. Other formats declare it, or ffmpeg guesses.
	frames, _ := strconv.Atoi(s.Frames)
	isIndexed := f.format == "mov" && time.Duration(frames)*f.interval+tolerance >= f.Duration && frames > 0
	f.hasConstantRate = isIndexed && s.Rate == s.BaseRate && f.interval > 0 && f.beginsWithKeyframe
	f.mayHaveFields = s.Codec == "h264" && slices.Contains([]string{"tt", "bb", "tb", "bt"}, s.FieldOrder)

	if first, err := time.ParseDuration(s.Start + "s"); err == nil && f.format != "mpegts" && f.format != "mpeg" { // those count from the video's start
		start, _ := time.ParseDuration(p.Format.Start + "s")
		f.firstPTS = first - start
		f.startsLate = first >= time.Duration(s.Reordered+1)*f.interval
	}
	if f.format == "avi" { // it has no PTS, so reordering delays each frame
		f.firstPTS += time.Duration(s.Reordered) * f.interval
	}
	return f, true
}

// intervalOf returns the interval of a rate such as 30000/1001, or 0.
func intervalOf(rate string) time.Duration {
	var frames, seconds float64
	if n, _ := fmt.Sscanf(rate, "%f/%f", &frames, &seconds); n == 2 && frames > 0 {
		return time.Duration(seconds / frames * float64(time.Second))
	}
	return 0
}

func (f *File) setTimes(created, start, duration string) {
	if at, err := time.Parse(time.RFC3339Nano, created); err == nil && at.Unix() > 0 {
		f.Created = at
	}
	f.Duration, _ = time.ParseDuration(duration)
	if start, _ := time.ParseDuration(start); start > 0 && start < f.Duration {
		f.Duration -= start // most files declare their end instead
	}
}

// Lines of ffmpeg's report on an input. The lines of a metadata value have a colon before them, so
// they cannot imitate these.
var (
	formatLine   = regexp.MustCompile(`(?m)^Input #0, (\w+)`)
	durationLine = regexp.MustCompile(`(?m)^ +Duration: (\d{1,5}):(\d\d):([\d.]+)(?:, start: ([\d.]+))?`)
	createdLine  = regexp.MustCompile(`(?m)^ +creation_time +: (\S+)`)
	videoLine    = regexp.MustCompile(`(?m)^ +Stream #0:\S+ Video: .*`)
	rateWord     = regexp.MustCompile(`, ([\d.]+) fps`)
	transferWord = regexp.MustCompile(transferHLG + "|" + transferPQ)
)

// parseReport is like parseJSON, for the text that ffmpeg writes for people.
func parseReport(report string) (f File, hasVideo bool) {
	format := formatLine.FindStringSubmatch(report)
	if format == nil {
		return f, false
	}
	tracks := slices.DeleteFunc(videoLine.FindAllString(report, -1), func(l string) bool { return strings.Contains(l, "(attached pic)") })
	if f.format = format[1]; len(tracks) == 0 {
		return f, false
	}
	created, duration := append(createdLine.FindStringSubmatch(report), "", ""), append(durationLine.FindStringSubmatch(report), "", "", "", "", "")
	f.setTimes(created[1], cmp.Or(duration[4], "0")+"s", duration[1]+"h"+duration[2]+"m"+duration[3]+"s")
	f.transfer, f.isYUV = transferWord.FindString(tracks[0]), strings.Contains(tracks[0], ", yuv")
	f.interval = intervalOf(append(rateWord.FindStringSubmatch(tracks[0]), "", "")[1] + "/1")
	f.beginsWithKeyframe = f.format == "mov" || f.format == "matroska"
	return f, true
}
