package video

import (
	"bytes"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"unicode"
)

// logLevel makes ffmpeg write each warning and error with its level.
const logLevel = "repeat+level+warning"

// estimating begins the warning about an input that declares no duration.
const estimating = "Estimating duration"

const (
	// maxLine is the longest message that is read, and keptErrors is the number of errors that are
	// kept. A camera's ffmpeg may complain for months.
	maxLine    = 8 << 10
	keptErrors = 32
	// maxDetail is the longest text of a camera or of ffmpeg that an error quotes, in bytes.
	maxDetail = 500
	// maxFlushed is how many frames may still follow the error that ends an input.
	maxFlushed = 32
)

var (
	// message matches a line such as "[h264 @ 0x55d0c8] [error] no frame!". Its groups are the
	// innermost component, the level and the text.
	message = regexp.MustCompile(`^(?:\[([^\]]*?)(?: @ [0-9a-fx]+)?\] )*?\[(warning|error|fatal|panic)\] (.*)`)
	// consequence matches the errors that follow a reason, and add little to it.
	consequence = regexp.MustCompile(`^(Error opening (in|out)put|Impossible to open|Task finished|Terminating thread|Conversion failed|Nothing was written|` +
		`Could not open encoder before|Error (while filtering|during demuxing|retrieving a packet|marking filters|reinitializing filters)|Failed to inject frame|` +
		`Error while processing the decoded|pipe:0: )`)
)

// messages reads ffmpeg's standard error. It keeps the last errors, and gives the rest to health.
type messages struct {
	isLive bool // the input is a camera

	mu          sync.Mutex
	line        []byte   // guarded by mu: the unfinished line
	overlong    bool     // guarded by mu: the line is dropped, since a part of it could hold half a secret
	errors      []string // guarded by mu
	framesSince int      // guarded by mu: decoded or copied since the latest error
	hasWorked   bool     // guarded by mu: see worked
	health      health   // guarded by mu
	outputError string   // guarded by mu: see unwritable
	estimated   bool     // guarded by mu: the input declares no duration
}

func (m *messages) writeLocked(p []byte) {
	for part := range bytes.Lines(p) {
		if m.overlong = m.overlong || len(m.line)+len(part) > maxLine; !m.overlong {
			m.line = append(m.line, part...)
		}
		if part[len(part)-1] == '\n' {
			if !m.overlong {
				m.readLocked(string(bytes.TrimSpace(m.line)))
			}
			m.line, m.overlong = m.line[:0], false
		}
	}
}

func (m *messages) readLocked(line string) {
	if number, found := strings.CutSuffix(line, ".000000"); found { // see plan.selection
		if at := strings.Index(number, "[warning] "); at >= 0 {
			if n, err := strconv.ParseInt(number[at+len("[warning] "):], 10, 64); err == nil {
				m.health.decoded(n>>2, n&2 != 0, n&1 != 0)
				m.outliveLocked()
				return
			}
		}
	}
	if size, ok := parseSizeReport(line); ok {
		m.health.size = size
		return
	}

	component, isError, text := "", true, line // as a wrapper script or the dynamic linker writes it
	if parts := message.FindStringSubmatch(line); parts != nil {
		component, isError, text = parts[1], parts[2] != "warning", parts[3]
	}
	m.estimated = m.estimated || strings.HasPrefix(text, estimating)
	m.health.complained(component, text, isError)
	if isError && m.outputError == "" && isRecordingError(line, text) {
		m.outputError = text
	}

	// No connection that has had pictures ends because of its decoder.
	endsNothing := m.isLive && m.health.begun && (videoDecoder.MatchString(component) || lostPacket.MatchString(text))
	if isError && text != "" && !endsNothing {
		m.framesSince = 0
		m.errors = append(slices.DeleteFunc(m.errors, func(e string) bool { return e == text }), text)
		m.errors = slices.Delete(m.errors, 0, max(0, len(m.errors)-keptErrors))
	}
}

// outliveLocked counts a frame, and forgets the errors that a camera has survived.
func (m *messages) outliveLocked() {
	m.framesSince++
	if m.isLive && m.framesSince > maxFlushed {
		m.errors = nil
	}
}

// worked notes that a camera has given a frame or a packet. No error before the first one can be
// the reason for its end.
func (m *messages) worked(isFirst bool) {
	m.mu.Lock()
	defer m.mu.Unlock()

	if isFirst {
		m.hasWorked = true
		m.errors = slices.DeleteFunc(m.errors, func(e string) bool { return !refusesQuick.MatchString(e) })
	}
	if m.health.frames == 0 { // nothing is decoded
		m.outliveLocked()
	}
}

// unwritable returns the first error of a camera's recording, or "".
func (m *messages) unwritable() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.outputError
}

// matches reports whether one of the last errors matches.
func (m *messages) matches(pattern *regexp.Regexp) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	return slices.ContainsFunc(m.errors, pattern.MatchString)
}

// reason returns the last errors that give a reason, or else the first consequences.
func (m *messages) reason() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	lines := slices.DeleteFunc(slices.Clone(m.errors), consequence.MatchString)
	lines = lines[max(0, len(lines)-3):]
	if len(lines) == 0 {
		lines = m.errors[:min(len(m.errors), 2)]
	}
	return strings.Join(lines, "; ")
}

// quotable returns foreign text as one short line without secrets.
func quotable(text string, secrets []string) string {
	for _, secret := range secrets {
		text = strings.ReplaceAll(text, secret, "...")
	}
	return strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return ' '
		}
		return r
	}, text[:min(len(text), maxDetail)])
}
