package wire

import (
	"cmp"
	"net/url"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// IngestCamera is a network camera that an agent decodes.
type IngestCamera struct {
	// URL has the scheme rtsp, rtsps, rtmp, rtmps, http or https. It is a secret: responses
	// show only "scheme://host:port/...". A request with that form keeps the stored URL, and the
	// stored login unless it has another one.
	URL string `json:"url"`
	// Login is "user:password", unescaped. Responses omit it.
	Login string `json:"login,omitempty"`
	// Node pins the camera to one node. The default is the owner of the source's first cluster.
	Node NodeName `json:"node,omitempty"`
	// CA holds the camera's own certificate or its authorities, in PEM. The default is the system's
	// authorities.
	CA string `json:"ca,omitempty"`
	// Insecure accepts any certificate, so whoever can intercept the connection gets the login.
	Insecure bool `json:"insecure,omitempty"`
}

// Pixels is the format of decoded pictures.
type Pixels string

const (
	PixelsJPEG  Pixels = "jpeg"  // the default
	PixelsBGR24 Pixels = "bgr24" // three bytes for each pixel, row by row, as OpenCV has them
)

// Validate returns an ErrInvalidArgument for an unknown format. The empty one means PixelsJPEG.
func (p Pixels) Validate() error {
	if p != "" && p != PixelsJPEG && p != PixelsBGR24 {
		return Errorf(CodeInvalidArgument, "%q is unknown: give %q or %q", string(p), PixelsJPEG, PixelsBGR24)
	}
	return nil
}

// Fit says how a picture gets a size with another aspect ratio.
type Fit string

const (
	FitStretch Fit = "stretch" // the default
	FitPad     Fit = "pad"     // it keeps its aspect ratio, centered on black
)

// CheckLayout validates how pictures are turned and fitted. The error's Field is "rotate" or "fit".
func CheckLayout(rotate int, fit Fit) error {
	if !slices.Contains([]int{0, 90, 180, 270}, rotate) {
		return InField("rotate", Errorf(CodeInvalidArgument, "%d degrees are not supported: give 90, 180 or 270, clockwise", rotate))
	}
	if fit != "" && fit != FitStretch && fit != FitPad {
		return InField("fit", Errorf(CodeInvalidArgument, "%.40q is unknown: give %q or %q", string(fit), FitStretch, FitPad))
	}
	return nil
}

// IngestRecord records a source in addition to its live delivery.
type IngestRecord struct {
	// Instance is the persistent instance that stores the recording.
	Instance FrameDBID `json:"instance"`
	// Keep is the lifetime of the recording, in milliseconds. 0 means DefaultRecordKeep.
	Keep int64 `json:"keep_ms,omitempty"`
	// Only records the source's camera without decoding it, so the source gets no frames.
	Only bool `json:"only,omitempty"`
	// URL is another stream of the source's camera, usually its main stream, which is recorded
	// instead of the decoded one. It is a secret like IngestCamera.URL. If it has no login, it shares
	// the camera's, provided that the scheme, the host and the port are the same.
	URL string `json:"url,omitempty"`
	// Offset is how many milliseconds later than the decoded stream that one leaves the camera, from
	// -4000 to 4000. It is subtracted from the recording's times.
	Offset int64 `json:"offset_ms,omitempty"`
}

// DefaultRecordKeep is 24 hours, in milliseconds.
const DefaultRecordKeep = 24 * 60 * 60 * 1000

// Limits of decoding.
const (
	MinFPS          = 0.001
	MaxFPS          = 1000
	MaxVideoSizes   = 8
	MaxVideoSide    = 16384
	MaxVideoPixels  = 64 << 20 / 3 // of one size; its raw pixels must fit a frame
	maxCameraURL    = 1000         // ffmpeg cuts longer ones
	maxEscapedLogin = 127          // likewise
)

// CameraState says whether a camera delivers pictures.
type CameraState string

const (
	CameraConnecting CameraState = "connecting" // the first connection has no picture yet
	CameraStreaming  CameraState = "streaming"
	CameraDown       CameraState = "down" // the agent keeps reconnecting; see CameraStatus.Cause
)

// Values of CameraStatus.Cause.
const (
	CauseUnreachable = "unreachable"
	CauseCertificate = "its certificate is not trusted"
	CauseLogin       = "login refused"
	CauseUnsupported = "not supported"
	CauseNoPictures  = "no pictures"
	CauseTooSlow     = "decoding is too slow"
	CauseClockJump   = "its clock jumped"
	CauseResolution  = "its resolution has changed"
	CauseRecording   = "its recording cannot be written"
	CauseNoFFmpeg    = "ffmpeg is not installed"
	CauseBadFFmpeg   = "ffmpeg cannot be used"
	CauseNoAgent     = "its agent does not answer" // its state is unknown
)

// CameraKilledWithin is the time after the stop of a camera by which its ffmpeg has exited or got SIGKILL.
// A move to another node relies on it.
const CameraKilledWithin = 3 * time.Second

// CameraStatus reports on a camera. Its counts begin when the agent takes the camera.
type CameraStatus struct {
	URL   string      `json:"url"` // masked
	Node  NodeName    `json:"node"`
	State CameraState `json:"state"`
	// Cause says in a few words why the camera is down, such as "unreachable", "login refused"
	// or "no pictures". IngestInput.Trouble adds details.
	Cause string `json:"cause,omitempty"`
	// Size is the camera's own resolution, once it is known.
	Size string `json:"size,omitempty"`
	// FPS is the rate of decoded frames in the last seconds.
	FPS float64 `json:"fps"`
	// Frames counts the decoded frames, and Dropped those of them that were not stored.
	Frames   int64 `json:"frames"`
	Dropped  int64 `json:"dropped"`
	Restarts int64 `json:"restarts"`
	// Skipped counts the frames that no consumer has waited for; see IngestionSpec.OnDemand. They are
	// not among Dropped.
	Skipped int64 `json:"skipped,omitempty"`
	// DecodeErrors counts the frames that arrived damaged. The frames from there to the next
	// keyframe are dropped, if ffmpeg marks them.
	DecodeErrors int64 `json:"decode_errors"`
	// RawBytes is what all sizes of one frame take as raw pixels, once that is known.
	RawBytes int64 `json:"raw_bytes,omitempty"`
	// SendsJPEG says that the camera sends JPEGs instead of video. Over RTSP, those cannot be recorded.
	SendsJPEG bool `json:"sends_jpeg,omitempty"`
	// PixelPath says how raw pixels leave ffmpeg: "direct" with one copy, or else "socket", for
	// which PixelPathReason gives the reason.
	PixelPath       string `json:"pixel_path,omitempty"`
	PixelPathReason string `json:"pixel_path_reason,omitempty"`
	// RecordState is the state of the stream of IngestRecord.URL, if there is one. RecordTrouble says
	// why it is down, and RecordRestarts counts its failures.
	RecordState    CameraState `json:"record_state,omitempty"`
	RecordTrouble  string      `json:"record_trouble,omitempty"`
	RecordRestarts int64       `json:"record_restarts,omitempty"`
	// ModifyIndex is that of the settings with which the camera runs, or 0 if they are outdated.
	ModifyIndex uint64 `json:"modify_index,omitempty"`
}

// CameraAddress is a camera's URL and login, taken apart.
type CameraAddress struct {
	Scheme string `json:"scheme"`
	Host   string `json:"host"`            // with the port, if the URL has one
	Path   string `json:"path,omitempty"`  // with the query; a secret
	Login  string `json:"login,omitempty"` // "user:password", unescaped; a secret
}

const maskedPath = "/..."

var cameraHost = regexp.MustCompile(`^([A-Za-z0-9_][A-Za-z0-9_.-]*|\[[0-9A-Fa-f:.]+\])(?::([0-9]{1,5}))?$`)

// Address parses the URL and the login. Its errors name the field, and quote neither.
func (c *IngestCamera) Address() (CameraAddress, error) { return c.address("camera.url") }

// address takes the name of the URL's field.
func (c *IngestCamera) address(field string) (CameraAddress, error) {
	a, err := parseCameraURL(c.URL)
	if err != nil {
		return CameraAddress{}, InField(field, err)
	}
	if c.Login != "" && a.Login != "" {
		return CameraAddress{}, InField("camera.login", Errorf(CodeInvalidArgument, "the URL has a login too: give only one"))
	}
	if c.Login != "" {
		field, a.Login = "camera.login", c.Login
		if !strings.Contains(c.Login, ":") || !utf8.ValidString(c.Login) || strings.ContainsFunc(c.Login, unicode.IsControl) {
			return CameraAddress{}, InField(field, Errorf(CodeInvalidArgument, "give user:password on one line"))
		}
	}
	if n := len(a.EscapedLogin()); n > maxEscapedLogin {
		return CameraAddress{}, InField(field, Errorf(CodeInvalidArgument, "the login has %d bytes when it is percent-encoded, and ffmpeg reads %d: choose a shorter password", n, maxEscapedLogin))
	}
	return a, nil
}

func parseCameraURL(text string) (a CameraAddress, err error) {
	if len(text) > maxCameraURL {
		return a, Errorf(CodeInvalidArgument, "it has %d bytes: give at most %d", len(text), maxCameraURL)
	}
	if !utf8.ValidString(text) || strings.ContainsFunc(text, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) }) {
		return a, Errorf(CodeInvalidArgument, "it has white space or control characters: percent-encode them")
	}
	scheme, rest, found := strings.Cut(text, "://")
	if a.Scheme = strings.ToLower(scheme); !found || !slices.Contains([]string{"rtsp", "rtsps", "rtmp", "rtmps", "http", "https"}, a.Scheme) {
		return a, Errorf(CodeInvalidArgument, "give a URL that begins with rtsp://, rtsps://, rtmp://, rtmps://, http:// or https://")
	}
	a.Host = rest
	if i := strings.IndexAny(rest, "/?#"); i >= 0 {
		a.Host, a.Path = rest[:i], rest[i:]
	}
	const remedy = "percent-encode special characters in the password, or give the login separately"
	if i := strings.LastIndexByte(a.Host, '@'); i >= 0 {
		a.Login, err = url.PathUnescape(a.Host[:i])
		if a.Host = a.Host[i+1:]; err != nil || !utf8.ValidString(a.Login) || strings.ContainsFunc(a.Login, unicode.IsControl) {
			return a, Errorf(CodeInvalidArgument, "its login is malformed: "+remedy)
		}
	}
	host := cameraHost.FindStringSubmatch(a.Host)
	// An unescaped slash in a password makes its beginning look like the host, which is public.
	if strings.Contains(a.Path, "@") && (host == nil || !strings.ContainsAny(host[1], ".[") && host[1] != "localhost") {
		return a, Errorf(CodeInvalidArgument, "its host is unclear: "+remedy)
	}
	if host == nil {
		return a, Errorf(CodeInvalidArgument, "it has no valid host: give a URL such as rtsp://192.0.2.7/main")
	}
	if port, _ := strconv.Atoi(host[2]); host[2] != "" && (port < 1 || port > 65535) {
		return a, Errorf(CodeInvalidArgument, "its port is out of range: give 1 to 65535")
	}
	return a, nil
}

// String returns the masked URL, which has no secret.
func (a CameraAddress) String() string { return a.Scheme + "://" + a.Host + maskedPath }

// IsMasked reports whether the URL had the form that responses show.
func (a CameraAddress) IsMasked() bool { return a.Path == maskedPath }

// EscapedLogin returns the login as it stands in a URL.
func (a CameraAddress) EscapedLogin() string {
	return strings.NewReplacer("+", "%20", "%3A", ":").Replace(url.QueryEscape(a.Login))
}

// CheckDecoding validates the settings of a video decoder. The error's Field is "fps",
// "pixels" or "sizes".
func CheckDecoding(fps float64, pixels Pixels, sizes []string) error {
	if fps != 0 && !(fps >= MinFPS && fps <= MaxFPS) {
		return InField("fps", Errorf(CodeInvalidArgument, "%v is out of range: give %v to %v, or 0 for all frames", fps, MinFPS, MaxFPS))
	}
	if err := pixels.Validate(); err != nil {
		return InField("pixels", err)
	}
	if len(sizes) > MaxVideoSizes {
		return InField("sizes", Errorf(CodeInvalidArgument, "%d sizes: a video is decoded into at most %d", len(sizes), MaxVideoSizes))
	}
	for i, size := range sizes {
		w, h, _ := strings.Cut(size, "x")
		width, _ := strconv.Atoi(w)
		height, _ := strconv.Atoi(h)
		switch {
		case !IsSize(size):
			return InField("sizes", Errorf(CodeInvalidArgument, "%q is no size: give <width>x<height>", size))
		case max(width, height) > MaxVideoSide || width*height > MaxVideoPixels:
			return InField("sizes", Errorf(CodeInvalidArgument, "%s is too large: give at most %d pixels, and %d on a side", size, MaxVideoPixels, MaxVideoSide))
		case slices.Contains(sizes[:i], size):
			return InField("sizes", Errorf(CodeInvalidArgument, "%s is given twice", size))
		}
	}
	return nil
}

func (s *IngestionSpec) validateCamera() error {
	if err := s.validateRecordURL(); err != nil {
		return err
	}

	decoding := s.decodingField()
	switch only := s.Record != nil && s.Record.Only; {
	case s.Camera == nil && decoding == "" && s.Rotate != 0:
		return InField("rotate", Errorf(CodeInvalidArgument, "it applies only to a camera: give one"))
	case s.Camera == nil && decoding != "":
		return InField(decoding, Errorf(CodeInvalidArgument, "it applies only to a camera: give one"))
	case s.Camera == nil && only:
		return InField("record.only", Errorf(CodeInvalidArgument, "it applies only to a camera: give one"))
	case s.Camera == nil:
		return nil
	case only && decoding != "":
		return InField(decoding, Errorf(CodeInvalidArgument, "a camera that is only recorded is not decoded: leave it out"))
	case s.Pixels == PixelsBGR24 && s.Ack == AckDurable && s.Target == "":
		return InField("ack", Errorf(CodeInvalidArgument, "raw pixels are never spooled: give another level, or JPEG"))
	}
	address, err := s.Camera.Address()
	if err != nil {
		return err
	}
	if err := checkCA(s.Camera.CA); err != nil {
		return InField("camera.ca", err)
	} else if s.Camera.CA != "" && !strings.HasSuffix(address.Scheme, "s") {
		return InField("camera.ca", Errorf(CodeInvalidArgument, "%s has no TLS: give a URL that begins with %[1]ss://", address.Scheme))
	}
	if s.Camera.CA != "" && s.Camera.Insecure {
		return InField("camera.insecure", Errorf(CodeInvalidArgument, "the camera has a CA, which this would ignore: give only one of them"))
	}
	if node := s.Camera.Node; node != "" {
		if err := node.Validate(); err != nil {
			return InField("camera.node", err)
		}
	}
	return cmp.Or(CheckDecoding(s.FPS, s.Pixels, s.Sizes), CheckLayout(s.Rotate, s.Fit))
}

// decodingField returns the first field that is set and says how to decode a camera, or "".
func (s *IngestionSpec) decodingField() string {
	switch {
	case s.FPS != 0:
		return "fps"
	case s.Pixels != "":
		return "pixels"
	case s.Keyframes:
		return "keyframes"
	case s.Fit != "":
		return "fit"
	case s.OnDemand:
		return "on_demand"
	}
	return ""
}

func (r *IngestRecord) validate() error {
	if r == nil {
		return nil
	}
	if err := r.Instance.Validate(); err != nil {
		return InField("record.instance", err)
	}
	if r.Keep < 0 || r.Keep > 1<<42 {
		return InField("record.keep_ms", Errorf(CodeInvalidArgument, "%d is out of range: give 0 to %d", r.Keep, int64(1<<42)))
	}
	return nil
}
