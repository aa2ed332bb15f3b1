package pagetest

import (
	"bytes"
	"fmt"
	"os"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/videotest"
)

func TestLinksPlayVideosAndRunNoScripts(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	var storeOf func(wire.FrameDBID) *objects.Store
	api := apitest.StartWith(t, func(cfg *httpapi.Config) { storeOf = cfg.Objects.Store })
	api.Cluster("mem", redistest.StartCluster(t, 1))
	put := func(key objects.Key, contentType string, data []byte) {
		if _, err := storeOf("mem").Put(t.Context(), key, bytes.NewReader(data), objects.PutOptions{ContentType: contentType}); err != nil {
			t.Fatal(err)
		}
	}

	video, err := os.ReadFile(videotest.File(t, clipSpec))
	if err != nil {
		t.Fatal(err)
	}
	put("clip", "video/mp4", video)

	// Each of these types makes a document of the same text.
	const document = `<svg xmlns="http://www.w3.org/2000/svg" id="stored"><script>window.hasRun = true</script></svg>`
	documents := map[objects.Key]string{"page": "text/html", "drawing": "image/svg+xml", "list": "video/mp4, text/html"}
	for key, contentType := range documents {
		put(key, contentType, []byte(document))
	}

	b := open(t, 800, 600)
	b.expectsProblems = true // the blocked scripts

	for _, folder := range []string{api.URL + "/v1/framedbs/mem/objects/", api.S3URL + "/mem/"} {
		for key := range documents {
			b.openLink(folder+string(key), "document.getElementById('stored') && document.readyState === 'complete'")
			if got := b.eval("['hasRun' in window, origin].join()"); got != "false,null" {
				t.Errorf("%s%s: got %v, want no script and no origin", folder, key, got)
			}
		}

		// The second time, the browser revalidates its cached copy.
		for range 2 {
			b.openLink(folder+"clip", "document.querySelector('video')?.videoWidth === 320")
			b.eval("document.querySelector('video').play()")
			b.waitUntil("the video plays", "document.querySelector('video').currentTime > 0")
			b.openLink("about:blank", "true")
		}
	}
}

// openLink opens a URL in the tab, and waits until an expression is true there.
func (b *browser) openLink(url, js string) {
	b.t.Helper()

	// Chromium drops a request when a network interface changes.
	testkit.Eventually(b.t, func() error {
		var got struct{ ErrorText string }
		b.call("Page.navigate", map[string]any{"url": url}, &got)
		if got.ErrorText != "" {
			return fmt.Errorf("%s: %s", url, got.ErrorText)
		}
		return nil
	})
	b.waitUntil(url+" is shown", "location.href === "+quoted(url)+" && "+js)
}
