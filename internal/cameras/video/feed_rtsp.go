package video

import (
	"bufio"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/textproto"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/icholy/digest"

	"github.com/framedb/framedb/client/wire"
)

// digestAlgorithm finds the algorithm in a challenge.
var digestAlgorithm = regexp.MustCompile(`(?i)algorithm="?(SHA[\w-]{0,20})`)

// firstVideo finds the payload type of the first video in a session description.
var firstVideo = regexp.MustCompile(`(?m)^m=video \S+ \S+ (\d+)`)

// describesMJPEG reports whether the first video has the payload type that RFC 3551 gives to JPEG.
func describesMJPEG(sdp []byte) bool {
	found := firstVideo.FindSubmatch(sdp)
	return found != nil && string(found[1]) == "26"
}

// describe sends the requests of RTSP that ffmpeg will begin with. ffmpeg would follow any
// redirect with the login, and does not say what a camera has asked for. If an answer is unclear,
// ffmpeg decides. A redirect that the camera sends only to ffmpeg goes unnoticed.
func (c *Camera) describe(ctx context.Context, in *feed) error {
	at, target := c.url(), c.Address.Scheme+"://"+c.Address.Host+escapedPath(c.Address)
	for range 1 + maxRedirects {
		conn, err := c.dial(ctx, at)
		if err != nil {
			if _, unresolved := errors.AsType[*net.DNSError](err); !unresolved && failureOf(err).Cause == wire.CauseUnreachable {
				return err
			}
			return nil
		}
		_ = conn.SetDeadline(time.Now().Add(networkTimeout)) // ctx ends it otherwise
		s := rtspSession{conn: conn, responses: bufio.NewReader(io.LimitReader(conn, 256<<10)), in: in, target: target, login: c.Address.Login}
		status, header := s.ask("OPTIONS")
		if status == http.StatusOK {
			status, header = s.ask("DESCRIBE")
		}
		if conn.Close(); status/100 != 3 {
			in.isAdmitted = status == http.StatusOK
			return nil
		}
		to, err := at.Parse(header.Get("Location"))
		if err != nil {
			return unsupported("the camera redirects to a malformed URL")
		} else if err := checkRedirect(at, to); err != nil {
			return err
		}
		at = &url.URL{Scheme: to.Scheme, Host: to.Host, Path: to.Path, RawPath: to.RawPath, RawQuery: to.RawQuery}
		target = at.String()
	}
	return unsupported("the camera redirects more than %d times", maxRedirects)
}

// rtspSession asks about one URL. It notes hints in its feed.
type rtspSession struct {
	conn          io.Writer
	responses     *bufio.Reader
	in            *feed
	target, login string

	requests  int
	basic     bool              // the camera has asked for that
	challenge *digest.Challenge // or for this
	uses      int               // of challenge
}

// ask repeats a request once if the camera asks for a login. The status is 0 without a response.
func (s *rtspSession) ask(method string) (status int, header http.Header) {
	if status, header = s.send(method); status != http.StatusUnauthorized {
		return status, header
	}
	asked := strings.Join(header.Values("WWW-Authenticate"), " ")
	if m := digestAlgorithm.FindStringSubmatch(asked); m != nil {
		s.in.loginHint = fmt.Sprintf("the camera asks for a login with %s digest, and ffmpeg knows only MD5: select that in the camera's settings", m[1])
	}
	s.challenge, _ = digest.FindChallenge(header) // nil if there is none that it knows
	if s.basic, s.uses = strings.HasPrefix(strings.ToLower(asked), "basic"), 0; s.login == "" || s.challenge == nil && !s.basic {
		return status, header
	}
	return s.send(method)
}

func (s *rtspSession) send(method string) (status int, header http.Header) {
	s.requests++
	_, _ = fmt.Fprintf(s.conn, "%s %s RTSP/1.0\r\nCSeq: %d\r\nAccept: application/sdp\r\n%s\r\n", method, s.target, s.requests, s.authorization(method)) // reading fails too
	response := textproto.NewReader(s.responses)
	line, err := response.ReadLine()
	if err != nil {
		return 0, nil
	}
	if !strings.HasPrefix(line, "RTSP/") {
		if s.requests == 1 {
			s.in.formatHint = fmt.Sprintf("the camera does not speak RTSP on this port: it answered %.20q", line)
		}
		return 0, nil
	}
	_, _ = fmt.Sscanf(line, "%s %d", new(string), &status) // or it stays 0
	fields, _ := response.ReadMIMEHeader()                 // what it has read will do
	length, _ := strconv.Atoi(fields.Get("Content-Length"))
	body, _ := io.ReadAll(io.LimitReader(s.responses, int64(length))) // the next read fails too
	s.in.isMJPEG = describesMJPEG(body)
	return status, http.Header(fields)
}

// authorization returns the line of the header that has the login, or "".
func (s *rtspSession) authorization(method string) string {
	if user, password, _ := strings.Cut(s.login, ":"); s.challenge != nil {
		s.uses++
		if answer, err := digest.Digest(s.challenge, digest.Options{Method: method, URI: s.target, Count: s.uses, Username: user, Password: password}); err == nil {
			return "Authorization: " + answer.String() + "\r\n"
		}
	} else if s.basic {
		return "Authorization: Basic " + base64.StdEncoding.EncodeToString([]byte(s.login)) + "\r\n"
	}
	return ""
}
