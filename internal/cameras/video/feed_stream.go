package video

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/url"
	"regexp"
	"strings"
	"sync"

	"github.com/framedb/framedb/client/wire"
)

// openStream returns the feed of an RTSP or RTMP camera, to which ffmpeg connects. ffmpeg reads the
// URL from its standard input, so that `ps` does not show it.
func (c *Camera) openStream(ctx context.Context) (*feed, error) {
	in, a := new(feed), c.Address
	plain := strings.TrimSuffix(a.Scheme, "s")
	if plain == "rtsp" {
		if err := c.describe(ctx, in); err != nil {
			return nil, err
		}
	}
	if in.isMJPEG && c.RecordOnly {
		return nil, unsupported(UnrecordableJPEG)
	}

	relay := func() error { return nil }
	if !c.Trust.Insecure && a.Scheme != plain {
		var err error
		if a.Host, relay, err = c.relayTLS(ctx); err != nil {
			return nil, err
		}
		a.Scheme = plain
	}
	timeout := fmt.Sprint(networkTimeout.Microseconds())
	protocols, options := "pipe,tcp,"+a.Scheme, []string{"fpsprobesize 0"}
	switch {
	case plain == "rtmp": // for which the option timeout would mean to listen
		in.closedHint = "the server closed the connection without a reason: check the user, the password and the path, and that the stream is published"
		options = append(options, "format_whitelist flv,live_flv", "analyzeduration "+flvProbe, "rw_timeout "+timeout)
	case c.Address.Scheme == "rtsp":
		protocols += ",udp,rtp"
		options = append(options, "rtsp_transport "+c.transports(), "rtsp_flags prefer_tcp", "allowed_media_types video", "timeout "+timeout)
	default:
		options = append(options, "rtsp_transport tcp", "allowed_media_types video", "timeout "+timeout)
	}
	if plain == "rtsp" && c.isInOrder { // ffmpeg would decode several frames to find that out
		options = append(options, "max_ts_probe 0")
	}
	if a.Scheme != plain {
		protocols, options = protocols+",tls", append(options, "tls_verify 0")
	}
	in.args = strings.Fields("-fpsprobesize 0 -protocol_whitelist " + protocols + " -f concat -safe 0 -auto_convert 0 -i pipe:0")
	in.pump = func(stdin io.WriteCloser) error {
		_, _ = fmt.Fprintf(stdin, "ffconcat version 1.0\nfile '%s'\noption %s\n", ffmpegURL(a), strings.Join(options, "\noption ")) // ffmpeg's end says why not
		stdin.Close()
		return relay()
	}
	return in, nil
}

var (
	serverRefused = regexp.MustCompile(`Server returned|Nonmatching transport`)
	otherRefusal  = regexp.MustCompile(`method (OPTIONS|DESCRIBE|PLAY) failed`)
)

// refusesTransport reports whether the camera has refused a SETUP. ffmpeg tries the next transport
// only after status 461, and does not name the method after others.
func refusesTransport(p *process) bool {
	return p.log.matches(serverRefused) && !p.log.matches(otherRefusal) && !p.log.matches(loginRefused)
}

func (c *Camera) transports() string {
	if c.onlyUDP {
		return "udp"
	}
	return "tcp+udp"
}

func escapedPath(a wire.CameraAddress) string {
	return strings.NewReplacer("'", "%27", `\`, "%5C").Replace(a.Path)
}

func ffmpegURL(a wire.CameraAddress) string {
	login := a.EscapedLogin()
	if login != "" {
		login += "@"
	}
	return a.Scheme + "://" + login + a.Host + escapedPath(a)
}

// dial connects to an RTSP or RTMP camera. The connection is closed when ctx ends.
func (c *Camera) dial(ctx context.Context, to *url.URL) (conn net.Conn, err error) {
	dialer := &net.Dialer{Timeout: networkTimeout}
	if strings.HasSuffix(to.Scheme, "s") {
		conn, err = (&tls.Dialer{NetDialer: dialer, Config: c.Trust.tlsConfig(c.url().Hostname())}).DialContext(ctx, "tcp", hostPort(to))
	} else {
		conn, err = dialer.DialContext(ctx, "tcp", hostPort(to))
	}
	if err == nil {
		context.AfterFunc(ctx, func() { conn.Close() })
	}
	return conn, err
}

// relayTLS connects to the camera and verifies it, which ffmpeg before 8 cannot do for RTSP. relay
// joins that connection to the first one that comes to the address on loopback.
func (c *Camera) relayTLS(ctx context.Context) (address string, relay func() error, err error) {
	// Once ffmpeg uses the connection, only ffmpeg's end closes it, so that its TEARDOWN passes.
	connected, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	outliveContext := context.AfterFunc(ctx, disconnect)

	camera, err := c.dial(connected, c.url())
	if err != nil {
		return "", nil, err
	}
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", nil, err
	}
	context.AfterFunc(ctx, func() { listener.Close() })
	return listener.Addr().String(), func() error {
		ffmpeg, err := listener.Accept()
		if listener.Close(); err != nil {
			return nil // ffmpeg has ended, and says why
		}
		outliveContext()
		defer ffmpeg.Close()

		// ffmpeg reports the end of either way.
		var copying sync.WaitGroup
		copying.Go(func() {
			_, _ = io.Copy(ffmpeg, camera)
			_ = ffmpeg.(*net.TCPConn).CloseWrite()
		})
		_, _ = io.Copy(camera, ffmpeg)
		disconnect()
		copying.Wait()
		return nil
	}, nil
}
