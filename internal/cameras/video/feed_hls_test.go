package video

import (
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
)

// livePlaylist returns a playlist of the segments first to last. An empty header is left out.
func livePlaylist(header string, first, last int) string {
	text := fmt.Sprintf("#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:%d\n", first)
	if header != "" {
		text += fmt.Sprintf("#EXT-X-MAP:URI=%q\n", header)
	}

	for n := first; n <= last; n++ {
		text += fmt.Sprintf("#EXTINF:0.1,\n%d\n", n)
	}

	return text
}

// A camera that restarts numbers its segments anew. The feed must end then, so that the camera is
// opened again; otherwise it would wait until the numbers have caught up.
func TestPlaylistThatStartsAnewEndsTheFeed(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		playlists []string // the answers to successive requests; the last one also ends the playlist
		want      string   // the files that are sent to ffmpeg
	}{
		"lower numbers": {
			[]string{livePlaylist("", 10, 12), livePlaylist("", 0, 1), livePlaylist("", 12, 13)},
			"/12",
		},
		"another header": {
			[]string{livePlaylist("a", 10, 12), livePlaylist("b", 11, 13)},
			"/a/12",
		},
		"a stale copy is not a new start": {
			[]string{livePlaylist("", 10, 12), livePlaylist("", 9, 11), livePlaylist("", 11, 13)},
			"/12/13",
		},
		"another token is not a new start": {
			[]string{livePlaylist("a?token=1", 10, 12), livePlaylist("a?token=2", 11, 13)},
			"/a/12/13",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			web := new(Camera).newWebClient(t.Context())
			p, err := web.getPlaylist(servePlaylists(t, c.playlists))
			if err != nil {
				t.Fatal(err)
			}

			var sent strings.Builder
			err = pumpSegments(web, p, &sent)
			if err != nil || sent.String() != c.want {
				t.Errorf("got %q and the error %v, want %q and none", &sent, err, c.want)
			}
		})
	}
}

// servePlaylists returns a URL that answers with one playlist after another, and ends the last.
// Any other file of the server contains its own path.
func servePlaylists(t *testing.T, playlists []string) *url.URL {
	var requests atomic.Int32
	server := serve(t, func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/live.m3u8" {
			io.WriteString(w, r.URL.Path)
			return
		}

		n := min(int(requests.Add(1)), len(playlists))
		io.WriteString(w, playlists[n-1])
		if n == len(playlists) {
			io.WriteString(w, "#EXT-X-ENDLIST\n")
		}
	})

	u, err := url.Parse(server + "/live.m3u8")
	if err != nil {
		t.Fatal(err)
	}

	return u
}
