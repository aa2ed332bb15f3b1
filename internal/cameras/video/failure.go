package video

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"regexp"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
)

// Failure is why a connection to a camera ended. It has no secrets. Cause is one such as wire.CauseLogin.
type Failure struct{ Cause, Detail string }

func (f *Failure) Error() string { return strings.TrimSuffix(f.Cause+": "+f.Detail, ": ") }

func unsupported(format string, args ...any) *Failure {
	return &Failure{wire.CauseUnsupported, fmt.Sprintf(format, args...)}
}

// UnrecordableJPEG explains why a camera is not recorded.
const UnrecordableJPEG = "it sends MJPEG over RTSP, which cannot be recorded: set it to H.264 or H.265"

const checkLogin = "check the user and the password"

var (
	loginRefused = regexp.MustCompile(`40[13] (Unauthorized|Forbidden)|Incorrect username/password|No credentials set`)
	unreachable  = regexp.MustCompile(`Connection to \S+ failed|Failed to resolve|Connection refused|No route to host|is unreachable`)
	closedByPeer = regexp.MustCompile(`Input/output error|I/O error|End of file|Connection reset|Broken pipe`)
	noVideo      = regexp.MustCompile(`matches no streams|unconnected output|Output file.* does not contain any stream`)
)

// failureOf finds the cause in an error of this package or of the network.
func failureOf(err error) *Failure {
	if f, ok := errors.AsType[*Failure](err); ok {
		return f
	}
	if e, ok := errors.AsType[*url.Error](err); ok {
		err = e.Err // without the URL
	}
	switch e, isNetwork := errors.AsType[*net.OpError](err); {
	case errors.Is(err, images.ErrNoFFmpeg):
		return &Failure{wire.CauseNoFFmpeg, "install version 5.1 or later, or name it in the agent's setting ffmpeg"}
	case errors.Is(err, images.ErrOldFFmpeg) || errors.Is(err, images.ErrNoAccelerator):
		return &Failure{wire.CauseBadFFmpeg, err.Error()}
	case isNetwork && e.Op == "dial":
		return &Failure{wire.CauseUnreachable, err.Error()}
	case errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF):
		return &Failure{wire.CauseNoPictures, "the camera ended the stream"}
	}
	return &Failure{wire.CauseNoPictures, err.Error()}
}

// failureOfFFmpeg finds the cause of an end in ffmpeg's last messages, or else in its error.
func failureOfFFmpeg(p *process, in *feed, err error) *Failure {
	switch messages := p.lastMessages(); {
	case p.log.matches(loginRefused):
		return &Failure{wire.CauseLogin, cmp.Or(in.loginHint, checkLogin)}
	case p.log.matches(unreachable):
		return &Failure{wire.CauseUnreachable, messages}
	case p.log.matches(noVideo):
		return unsupported("the camera's stream has no video track")
	case p.log.hasWorked && closedByPeer.MatchString(messages): // the process has ended
		return failureOf(io.EOF)
	case in.closedHint != "" && closedByPeer.MatchString(messages):
		return &Failure{wire.CauseNoPictures, in.closedHint}
	case in.formatHint != "":
		return unsupported("%s", in.formatHint)
	case messages != "":
		return &Failure{wire.CauseNoPictures, messages}
	}
	return failureOf(err)
}
