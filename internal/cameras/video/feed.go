package video

import (
	"cmp"
	"context"
	"io"
	"net"
	"net/url"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// networkTimeout limits a connection's start, and each wait of ffmpeg for the network.
const networkTimeout = 5 * time.Second

// feed is how one connection to a camera reaches ffmpeg.
type feed struct {
	args []string // name the input
	// pump writes ffmpeg's standard input, until that fails or the connection's context ends. It
	// must be called once.
	pump func(stdin io.WriteCloser) error

	// isAdmitted says that the camera has already accepted the URL and the login.
	isAdmitted bool

	// isMJPEG says that an RTSP camera describes its video as JPEGs, which MPEG-TS cannot hold.
	isMJPEG bool

	// stills says that the camera sends JPEGs. pump selects them by FPS, and stamps their arrival.
	stills bool
	began  time.Time     // from which that stamp counts
	broken atomic.Int64  // JPEGs that pump has left out
	missed atomic.Int64  // and those for which ffmpeg had no time
	lag    time.Duration // by which frames are known to arrive late
	// The hints explain why ffmpeg may fail.
	loginHint, formatHint, closedHint string
}

// open connects to the camera as far as that is not ffmpeg's work.
func (c *Camera) open(ctx context.Context) (*feed, error) {
	if !strings.HasPrefix(c.Address.Scheme, "http") {
		return c.openStream(ctx)
	}

	in, err := c.openHTTP(ctx)
	if err == nil {
		in.isAdmitted = true
	}
	return in, err
}

// secrets returns the texts that no Failure may have.
func secrets(a wire.CameraAddress) []string {
	_, password, _ := strings.Cut(a.Login, ":")
	path, query, _ := strings.Cut(a.Path, "?")
	all := []string{ffmpegURL(a), a.EscapedLogin() + "@", escapedPath(a), a.Path, query, path, password}
	if strings.HasPrefix(a.Scheme, "rtmp") { // servers quote the stream's key
		all = append(all, strings.Trim(path[strings.LastIndex(path, "/")+1:], "/"))
	}
	return slices.DeleteFunc(all, func(s string) bool { return len(s) < 2 })
}

// url returns the camera's URL without its login.
func (c *Camera) url() *url.URL {
	base := c.Address.Scheme + "://" + c.Address.Host
	for _, path := range []string{c.Address.Path, strings.ReplaceAll(c.Address.Path, "%", "%25")} {
		if u, err := url.Parse(base + path); err == nil {
			return u
		}
	}
	return &url.URL{Scheme: c.Address.Scheme, Host: c.Address.Host}
}

// hostPort returns the host of a URL with its port.
func hostPort(u *url.URL) string {
	defaults := map[string]string{"http": "80", "https": "443", "rtsp": "554", "rtsps": "322", "rtmp": "1935", "rtmps": "443"}
	return net.JoinHostPort(strings.ToLower(u.Hostname()), cmp.Or(u.Port(), defaults[u.Scheme]))
}

// SameServer reports whether two addresses have the same protocol, host and port, even if only one
// of them names the default port.
func SameServer(a, b wire.CameraAddress) bool {
	server := func(a wire.CameraAddress) string { return hostPort(&url.URL{Scheme: a.Scheme, Host: a.Host}) }
	return a.Scheme == b.Scheme && server(a) == server(b)
}

// checkRedirect allows a redirect within the host and the protocol, and from there to TLS.
func checkRedirect(from, to *url.URL) error {
	if strings.EqualFold(to.Hostname(), from.Hostname()) && (to.Scheme == from.Scheme || to.Scheme == from.Scheme+"s") {
		return nil
	}
	return unsupported("the camera redirects to %s, which is another host or protocol: if you trust it, give that as the camera's URL", origin(to))
}

// origin returns a URL without its secrets.
func origin(u *url.URL) string { return u.Scheme + "://" + u.Host + "/..." }
