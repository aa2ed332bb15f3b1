package video

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"strings"
	"time"

	"github.com/icholy/digest"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/lib/retry"
)

// content is what a camera sends over HTTP. The formats of ffmpeg have its names.
type content string

const (
	contentJPEG     content = "jpeg" // one or many, with any boundaries
	contentPlaylist content = "hls"
	contentFLV      content = "flv"
	contentTS       content = "mpegts"
	contentMP4      content = "mov" // only in a playlist
)

const (
	// sniffLength is how many bytes may pass before the content must be clear.
	sniffLength  = 1024
	maxRedirects = 5
	// flvProbe is how many microseconds of FLV ffmpeg searches for a track that the header promises.
	flvProbe = "1000000"
)

// openHTTP returns the feed of an HTTP camera. ffmpeg gets the bytes, and no network.
func (c *Camera) openHTTP(ctx context.Context) (*feed, error) {
	web := c.newWebClient(ctx)
	body, err := web.get(c.url())
	if err != nil {
		return nil, err
	}
	kind, err := body.sniff(c.httpFormats())
	switch {
	case err != nil:
		return nil, err
	case kind == contentPlaylist:
		return openPlaylist(web, body)
	case kind == contentJPEG:
		input, _ := stillInput("jpeg") // a known format
		in := &feed{stills: true, began: time.Now(), args: append(strings.Fields("-copyts -probesize 32 -analyzeduration 1 -fpsprobesize 0"), input...)}
		in.pump = func(stdin io.WriteCloser) error { return c.pumpJPEGs(web, body, in, stdin) }
		return in, nil
	}
	return &feed{args: pipedInput(kind), pump: func(stdin io.WriteCloser) error {
		_, err := body.WriteTo(stdin)
		return err
	}}, nil
}

// httpFormats names what the camera may send over HTTP. Only video is recorded without decoding.
func (c *Camera) httpFormats() string {
	const video = "FLV, MPEG-TS or HLS"
	if c.RecordOnly {
		return video
	}
	return "JPEG, MJPEG, " + video
}

// pipedInput returns the arguments that read live video from the standard input.
func pipedInput(kind content) []string {
	options := map[content]string{contentFLV: "-analyzeduration " + flvProbe, contentTS: "-scan_all_pmts 0 -analyzeduration 15000000 -probesize 32000000"}[kind]
	return strings.Fields(fmt.Sprintf("%s -fpsprobesize 0 -protocol_whitelist pipe -f %s -i pipe:0", options, kind))
}

// pumpJPEGs writes the JPEGs of a stream. A URL that gives one JPEG is asked again and again.
func (c *Camera) pumpJPEGs(web *webClient, body *webBody, in *feed, stdin io.Writer) error {
	out, began := startStillQueue(NewStillWriter(stdin, "jpeg")), in.began
	defer out.close()

	interval := time.Duration(float64(time.Second) / cmp.Or(c.Options.FPS, 1))
	for asked := began; ; {
		rate := rateLimit{fps: c.Options.FPS}
		n, err := eachJPEG(body, in, func(data []byte) error {
			pts := time.Since(began)
			if !rate.admits(pts) {
				return nil
			}

			added, err := out.add(Still{Format: "jpeg", Data: data, PTS: pts})
			if !added {
				in.missed.Add(1)
			}
			return err
		})
		if body.close(); err != nil || n != 1 || body.isMultipart {
			return err
		}
		if asked = asked.Add(interval); time.Since(asked) > interval { // a slow camera is not caught up with
			asked = time.Now()
		}
		if !retry.Sleep(web.ctx, time.Until(asked)) {
			return nil
		}
		if body, err = web.get(c.url()); err != nil {
			return err
		}
		if kind, err := body.sniff(c.httpFormats()); kind != contentJPEG {
			return err
		}
	}
}

// eachJPEG calls send for each whole JPEG. It returns the number of JPEGs, whole or not.
func eachJPEG(r io.Reader, in *feed, send func([]byte) error) (n int, err error) {
	limited := &io.LimitedReader{R: r}
	for scanner := images.NewScanner(limited, 0); ; n++ {
		limited.N = wire.MaxFrame
		switch picture, err := scanner.Next(); {
		case limited.N <= 0:
			return n, unsupported("the camera has sent %d MiB without the end of a JPEG", wire.MaxFrame>>20)
		case err == io.EOF:
			return n, nil
		case images.Skipped(err):
			in.broken.Add(1)
		case err != nil:
			return n, err
		case picture.Format != images.JPEG:
			return n, unsupported("the camera sends pictures as %s: select JPEG in its settings", strings.ToUpper(string(picture.Format)))
		default:
			if err := send(picture.Data); err != nil {
				return n, err
			}
		}
	}
}

// webClient asks one camera. It uses no proxy, and sends the login only when it is asked for.
type webClient struct {
	ctx       context.Context
	client    http.Client
	transport *http.Transport
	login     string

	basic     bool              // the camera has asked for that
	challenge *digest.Challenge // or for this
	uses      int               // of challenge
}

func (c *Camera) newWebClient(ctx context.Context) *webClient {
	w := &webClient{ctx: ctx, login: c.Address.Login, transport: &http.Transport{
		DialContext: (&net.Dialer{Timeout: networkTimeout}).DialContext, TLSClientConfig: c.Trust.tlsConfig(c.url().Hostname()),
		TLSHandshakeTimeout: networkTimeout, MaxResponseHeaderBytes: 64 << 10,
	}}
	w.client.Jar, _ = cookiejar.New(nil) // cannot fail
	w.client.Transport, w.client.CheckRedirect = w, func(next *http.Request, via []*http.Request) error {
		if len(via) > maxRedirects {
			return unsupported("the camera redirects more than %d times", maxRedirects)
		}
		next.Header.Del("Referer")
		return checkRedirect(via[len(via)-1].URL, next.URL)
	}
	context.AfterFunc(ctx, w.transport.CloseIdleConnections)
	return w
}

// RoundTrip repeats a request once if the camera asks for a login.
func (w *webClient) RoundTrip(req *http.Request) (*http.Response, error) {
	response, err := w.send(req)
	if err != nil || response.StatusCode != http.StatusUnauthorized || w.login == "" {
		return response, err
	}
	response.Body.Close()
	asked := strings.Join(response.Header.Values("WWW-Authenticate"), ", ")
	w.challenge, _ = digest.FindChallenge(response.Header) // nil if there is none that it knows
	if w.basic, w.uses = asked == "" || strings.Contains(strings.ToLower(asked), "basic"), 0; w.challenge == nil && !w.basic {
		method, _, _ := strings.Cut(asked, " ")
		return nil, &Failure{wire.CauseLogin, fmt.Sprintf("the camera asks for a login of the kind %.20q that is not supported: select Basic, or Digest with MD5 or SHA-256, in its settings", method)}
	}
	return w.send(req)
}

func (w *webClient) send(req *http.Request) (*http.Response, error) {
	req = req.Clone(req.Context())
	if user, password, _ := strings.Cut(w.login, ":"); w.challenge != nil {
		w.uses++
		answer, err := digest.Digest(w.challenge, digest.Options{Method: req.Method, URI: req.URL.RequestURI(), Count: w.uses, Username: user, Password: password})
		if err != nil {
			return nil, &Failure{wire.CauseLogin, err.Error()}
		}
		req.Header.Set("Authorization", answer.String())
	} else if w.basic {
		req.SetBasicAuth(user, password)
	}
	return w.transport.RoundTrip(req)
}

// webBody is a successful response. It is closed with the client's context at the latest.
type webBody struct {
	*bufio.Reader
	close       func() error
	url         *url.URL // after redirects
	isMultipart bool
}

func (w *webClient) get(u *url.URL) (*webBody, error) {
	req := &http.Request{Method: http.MethodGet, URL: u, Header: http.Header{"Accept": {"*/*"}, "Cache-Control": {"no-cache"}}}
	response, err := w.client.Do(req.WithContext(w.ctx))
	if err != nil {
		if text := failureOf(err).Detail; strings.Contains(text, "Location header") { // it quotes the URL
			return nil, unsupported("the camera redirects to a malformed URL")
		}
		return nil, err
	}
	if code := response.StatusCode; code/100 != 2 {
		if response.Body.Close(); code == http.StatusUnauthorized || code == http.StatusForbidden {
			return nil, &Failure{wire.CauseLogin, checkLogin}
		}
		return nil, &Failure{wire.CauseNoPictures, fmt.Sprintf("the camera answered %d %s: check the path", code, http.StatusText(code))}
	}
	isMultipart := strings.HasPrefix(strings.ToLower(response.Header.Get("Content-Type")), "multipart/")
	return &webBody{bufio.NewReaderSize(response.Body, 64<<10), response.Body.Close, response.Request.URL, isMultipart}, nil
}

// sniff reads as little as it needs to tell the content, and consumes none of it. Its error
// for foreign content suggests formats.
func (b *webBody) sniff(formats string) (content, error) {
	for n := 1; ; {
		_, err := b.Peek(n)
		start, _ := b.Peek(min(b.Buffered(), sniffLength))
		kind := contentOf(start, err != nil || len(start) == sniffLength)
		switch n = len(start) + 1; {
		case kind != "":
			return kind, nil
		case b.isMultipart && len(start) > 0:
			return contentJPEG, nil
		case err != nil && (len(start) == 0 || !errors.Is(err, io.EOF)):
			return "", err
		case err != nil || len(start) == sniffLength:
			return "", unsupported("the camera sends %s: give the URL of %s", describeContent(start), formats)
		}
	}
}

// contentOf returns "" if start is of no known content. Streams that begin in the middle of a
// picture or a packet are recognized only if start is complete.
func contentOf(start []byte, complete bool) content {
	const jpegStart = "\xff\xd8\xff"
	switch {
	case bytes.HasPrefix(start, []byte("FLV\x01")):
		return contentFLV
	case bytes.HasPrefix(bytes.TrimLeft(start, "\ufeff \r\n"), []byte("#EXTM3U")):
		return contentPlaylist
	case bytes.HasPrefix(start, []byte(jpegStart)) || bytes.HasPrefix(bytes.TrimLeft(start, "\r\n"), []byte("--")):
		return contentJPEG
	case !complete:
		return ""
	}
	for i := 0; i < tsPacket && i+3*tsPacket < len(start); i++ {
		if start[i] == tsSync && start[i+tsPacket] == tsSync && start[i+2*tsPacket] == tsSync && start[i+3*tsPacket] == tsSync {
			return contentTS
		}
	}
	if bytes.Contains(start, []byte(jpegStart)) {
		return contentJPEG
	}
	return ""
}

// describeContent names foreign content without quoting it, because a page may show secrets.
func describeContent(start []byte) string {
	switch kind, _, _ := strings.Cut(http.DetectContentType(start), ";"); kind {
	case "text/html":
		return "a web page"
	case "text/plain", "text/xml":
		return "text"
	case "application/octet-stream":
		return fmt.Sprintf("data of an unknown format that begins with % x", start[:min(len(start), 4)])
	default:
		return kind
	}
}
