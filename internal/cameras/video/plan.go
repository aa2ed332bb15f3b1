package video

import (
	"cmp"
	"fmt"
	"regexp"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// plan says how ffmpeg decodes one input. DESIGN.md gives the reasons for its arguments.
type plan struct {
	Options
	track string // the default is the first video track
	// quick converts to JPEG's colors with the filter colorspace. That takes a twentieth of the
	// time, but see refusesQuick.
	quick    bool
	isOdd    bool   // the video is known to have an odd width or height
	transfer string // ffmpeg's name of the transfer function, if it is known
	// skipUnreferenced leaves out the frames that no other frame needs.
	skipUnreferenced bool
	oneThread        bool // decodes; by default ffmpeg starts one for each core
	threads          int  // if it is positive, it replaces that default
	live             bool // FPS also holds while the timestamps stand still
}

// refusesQuick matches the failure of a filter. colorspace fails if the video has an odd size, or a
// matrix that is not named. The caller then starts again without plan.quick.
var refusesQuick = regexp.MustCompile(`Unsupported input|Invalid odd size|Error (while filtering|reinitializing filters)`)

// jpegOutput encodes JPEGs, each after a header with its length.
const jpegOutput = "-c:v mjpeg -q:v 5 -color_range pc -strict unofficial -f mpjpeg"

// firstPipe is the descriptor of the timestamps. The pictures of each size follow.
const firstPipe = 3

// The transfer functions of HDR video.
const (
	transferHLG = "arib-std-b67"
	transferPQ  = "smpte2084"
)

// decoderArgs returns ffmpeg's arguments before the input.
func (p *plan) decoderArgs() []string {
	args := []string{"-max_pixels", "67108864"} // keeps a forged header from taking gigabytes
	if p.HWAccel != "" {
		args = append(args, "-hwaccel", p.HWAccel)
	}
	if p.oneThread {
		args = append(args, "-threads", "1")
	} else if p.threads > 0 {
		args = append(args, "-threads", strconv.Itoa(p.threads))
	}
	if p.quick { // the matrix of H.264 that names none
		args = append(args, "-colorspace", "bt470bg")
	}
	if p.Keyframes {
		return append(args, "-skip_frame:v", "nokey")
	} else if p.skipUnreferenced {
		return append(args, "-skip_frame:v", "noref")
	}
	return args
}

// outputs returns ffmpeg's arguments after the input.
func (p *plan) outputs() []string {
	sizes := p.sizes()
	graph := fmt.Sprintf(`[0:%s]settb=1/90000,%s,setpts='if(lte(PTS,PREV_OUTPTS),PREV_OUTPTS+1,PTS)',%s%ssplit=%d[t]`, cmp.Or(p.track, "V:0"), p.selection(),
		map[int]string{90: "transpose=clock,", 180: "hflip,vflip,", 270: "transpose=cclock,"}[p.Rotate], p.sizeReport(), len(sizes)+1)
	encode := jpegOutput
	if p.readsDirectly() {
		encode = fmt.Sprintf("-c:v wrapped_avframe -blocksize %d -f rawvideo", pieceSize)
	} else if p.Pixels == wire.PixelsBGR24 {
		encode = "-c:v rawvideo -f rawvideo"
	}
	const common = "-fps_mode passthrough -enc_time_base 1:90000 -threads 1 -flush_packets 1"
	scalers, maps := "", fmt.Sprintf("-map [t] %s -c:v wrapped_avframe -f framecrc pipe:%d", common, firstPipe)
	for i, size := range sizes {
		graph += fmt.Sprintf("[in%d]", i)
		scalers += fmt.Sprintf(";[in%d]%s[out%[1]d]", i, p.conversion(size))
		maps += fmt.Sprintf(" -map [out%d] %s %s pipe:%d", i, common, encode, firstPipe+1+i)
	}
	return append([]string{"-filter_complex_threads", "1", "-filter_complex", graph + scalers}, strings.Fields(maps)...)
}

// selection returns the filter that chooses frames. For each decoded frame, it prints a warning
// with one number: four times its PTS, plus 2 for a keyframe, plus 1 if it is chosen.
func (p *plan) selection() string {
	keep := "1"
	if p.FPS > 0 && p.live {
		keep = liveRate(p.FPS)
	} else if p.FPS > 0 {
		keep = fmt.Sprintf(`isnan(prev_selected_t)+not(eq(%s,%s))`, slotExpression("t", p.FPS), slotExpression("prev_selected_t", p.FPS))
	}
	if p.Keyframes { // some decoders ignore -skip_frame
		keep = "key*(" + keep + ")"
	}
	return fmt.Sprintf(`select='st(0,gt(%s,0));if(ld(0),st(1,time(0)));print(if(isnan(pts),0,pts)*4+key*2+ld(0),24);ld(0)'`, keep)
}

// conversion returns the filters that make the picture of one size.
func (p *plan) conversion(size string) string {
	width, height := dimensions(size)
	toJPEG, isOdd := ":out_color_matrix=bt601:out_range=pc,format=yuvj420p", width%2+height%2 > 0 || size == "" && p.isOdd
	if isOdd { // with halved colors, the encoder gets those of the last row or column wrong
		toJPEG = strings.Replace(toJPEG, "420", "444", 1)
	}
	scale, inRGB := fmt.Sprintf("scale=%d:%d:flags=area", width, height), toneMapping(p.transfer) // 0 keeps a side
	if p.Fit == wire.FitPad && size != "" {
		// In RGB, black is the same for each range, and sizes may be odd.
		scale = fmt.Sprintf("scale='clip(round(%[2]d*dar),1,%[1]d)':'clip(round(%[1]d/dar),1,%[2]d)':flags=area", width, height)
		inRGB += fmt.Sprintf(",format=bgr24,pad=%d:%d:-1:-1:black", width, height)
	}
	switch {
	case p.Pixels == wire.PixelsBGR24:
		return scale + inRGB + ",format=bgr24"
	case inRGB != "":
		return scale + inRGB + ",scale=0:0" + toJPEG
	case p.quick && !isOdd:
		// With a format of its own, the filter fails for video that has JPEG's colors already.
		return scale + ",format=yuv420p|yuvj420p,colorspace=space=bt470bg:range=pc:fast=1:iprimaries=bt709:primaries=bt709:itrc=bt709:trc=bt709"
	}
	return scale + toJPEG
}

// toneMapping returns the filters that turn HDR into the colors of BT.709, or "" for other video.
// They are lookup tables and a matrix, because many builds of ffmpeg lack the filter zscale.
func toneMapping(transfer string) string {
	var light string // of the signal ld(0), in 1000 cd/m², by BT.2100
	switch transfer {
	case transferHLG:
		light = "pow(if(lte(ld(0),0.5),ld(0)*ld(0)/3,(exp((ld(0)-0.55991073)/0.17883277)+0.28466892)/12),1.2)"
	case transferPQ:
		light = "st(0,pow(ld(0),1/78.84375));10*pow(max(ld(0)-0.8359375,0)/(18.8515625-18.6875*ld(0)),1/0.1593017578)"
	default:
		return ""
	}
	// White is 203 cd/m² (BT.2408). Light above half of that is compressed.
	const signal = "st(0,ld(0)*1000/203);pow(if(lte(ld(0),0.5),ld(0),1-0.25/ld(0)),1/2.4)"
	table := func(function string) string {
		return fmt.Sprintf(",lutrgb=r='%[1]s':g='%[1]s':b='%[1]s'", "st(0,val/65535);65535*min(1,("+function+"))")
	}
	const primaries = ",colorchannelmixer=1.6605:-0.5876:-0.0728:0:-0.1246:1.1329:-0.0083:0:-0.0182:-0.1006:1.1187:0"
	return ",format=gbrp16le" + table(light) + primaries + table(signal)
}

// dimensions returns the sides of a valid size, or zeros for the empty one.
func dimensions(size string) (width, height int) {
	w, h, _ := strings.Cut(size, "x")
	width, _ = strconv.Atoi(w)
	height, _ = strconv.Atoi(h)
	return width, height
}
