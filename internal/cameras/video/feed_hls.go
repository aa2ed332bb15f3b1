package video

import (
	"io"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

// Limits of HLS, in bytes.
const (
	maxPlaylist = 1 << 20
	maxSegment  = 64 << 20
)

// playlist is an HLS playlist (RFC 8216), with either segments or a variant.
type playlist struct {
	url      *url.URL
	variant  *url.URL // the one with the highest bandwidth
	header   *url.URL // of segments in MP4; nil for MPEG-TS
	segments []*url.URL
	first    int64         // the number of segments[0]
	length   time.Duration // of the last segment
	ended    bool
}

var (
	uriAttribute       = regexp.MustCompile(`(?:^|,)URI="([^"]*)"`)
	bandwidthAttribute = regexp.MustCompile(`(?:^|,)BANDWIDTH=(\d{1,15})`)
)

// parsePlaylist refuses a playlist that names anything but URLs of its own protocol, host and port.
func parsePlaylist(text string, at *url.URL) (*playlist, error) {
	p := &playlist{url: at}
	best, bandwidth := int64(-1), int64(-1) // the latter is that of the next URL, if it is a variant
	for line := range strings.Lines(strings.TrimPrefix(text, "\ufeff")) {
		line = strings.TrimSpace(line)
		tag, value, _ := strings.Cut(line, ":")
		name := line
		if strings.HasPrefix(line, "#") {
			if name = ""; strings.HasPrefix(tag, "#EXT-X-") {
				name = append(uriAttribute.FindStringSubmatch(value), "", "")[1]
			}
		}
		u, err := at.Parse(name)
		if err != nil {
			return nil, unsupported("the playlist has a malformed URL")
		} else if u.Scheme != at.Scheme || hostPort(u) != hostPort(at) {
			return nil, unsupported("the playlist names %s, and may name only its own host and protocol", origin(u))
		}
		switch {
		case tag == "#EXT-X-KEY" && !strings.Contains(value, "METHOD=NONE"):
			return nil, unsupported("the playlist's segments are encrypted")
		case tag == "#EXT-X-BYTERANGE" || tag == "#EXT-X-MAP" && strings.Contains(value, "BYTERANGE="):
			return nil, unsupported("the playlist's segments are ranges of a file")
		case tag == "#EXT-X-MAP":
			p.header = u
		case tag == "#EXT-X-ENDLIST":
			p.ended = true
		case tag == "#EXT-X-MEDIA-SEQUENCE":
			n, _ := strconv.ParseUint(value, 10, 62) // the default is 0
			p.first = int64(n)
		case tag == "#EXT-X-STREAM-INF":
			bandwidth, _ = strconv.ParseInt(append(bandwidthAttribute.FindStringSubmatch(value), "", "")[1], 10, 64)
		case tag == "#EXTINF":
			seconds, _, _ := strings.Cut(value, ",")
			length, _ := time.ParseDuration(seconds + "s")
			p.length = min(max(length, 0), time.Minute)
		case line == "" || line[0] == '#':
		case bandwidth < 0:
			p.segments = append(p.segments, u)
		default:
			if bandwidth > best {
				p.variant, best = u, bandwidth
			}
			bandwidth = -1
		}
	}
	return p, nil
}

// readAll reads and closes a body of at most limit bytes.
func (b *webBody) readAll(what string, limit int64) ([]byte, error) {
	defer b.close()
	data, err := io.ReadAll(io.LimitReader(b, limit+1))
	if int64(len(data)) > limit {
		return nil, unsupported("%s has more than %d MiB", what, limit>>20)
	}
	return data, err
}

func (b *webBody) playlist() (*playlist, error) {
	text, err := b.readAll("the playlist", maxPlaylist)
	if err != nil {
		return nil, err
	}
	if contentOf(text, false) != contentPlaylist {
		return nil, unsupported("the camera sends %s in place of a playlist", describeContent(text))
	}
	return parsePlaylist(string(text), b.url)
}

func (w *webClient) getPlaylist(u *url.URL) (*playlist, error) {
	body, err := w.get(u)
	if err != nil {
		return nil, err
	}
	return body.playlist()
}

// openPlaylist returns a feed that begins with the newest segment. ffmpeg plays the segments at
// their own pace, because consumers would otherwise get the frames of each at once.
func openPlaylist(web *webClient, body *webBody) (*feed, error) {
	p, err := body.playlist()
	if err == nil && p.variant != nil {
		p, err = web.getPlaylist(p.variant)
	}
	switch {
	case err != nil:
		return nil, err
	case p.ended:
		return nil, &Failure{wire.CauseNoPictures, "the playlist has ended"}
	case len(p.segments) == 0:
		return nil, &Failure{wire.CauseNoPictures, "the playlist has no segments"}
	}
	kind := contentTS
	if p.header != nil {
		kind = contentMP4
	}
	return &feed{args: append([]string{"-re"}, pipedInput(kind)...), lag: p.length, pump: func(stdin io.WriteCloser) error { return pumpSegments(web, p, stdin) }}, nil
}

// pumpSegments returns nil when the playlist ends, or begins anew.
func pumpSegments(web *webClient, p *playlist, stdin io.Writer) (err error) {
	send := func(u *url.URL) error {
		body, err := web.get(u)
		if err != nil {
			return err
		}
		data, err := body.readAll("a segment", maxSegment)
		if err == nil {
			_, err = stdin.Write(data)
		}
		return err
	}
	headerOf := func(p *playlist) string { // its query may be a token that changes
		if p.header == nil {
			return ""
		}
		return p.header.Path
	}
	if p.header != nil {
		err = send(p.header)
	}
	for next, header := p.first+int64(len(p.segments))-1, headerOf(p); err == nil; p, err = web.getPlaylist(p.url) {
		end, reload := p.first+int64(len(p.segments)), time.Now().Add(min(max(p.length/2, time.Second/4), 2*time.Second))
		if end < next-1 || headerOf(p) != header {
			return nil
		}
		for next = max(next, p.first); next < end; next++ {
			if err := send(p.segments[next-p.first]); err != nil {
				return err
			}
		}
		if p.ended || !retry.Sleep(web.ctx, time.Until(reload)) {
			return nil
		}
	}
	return err
}
