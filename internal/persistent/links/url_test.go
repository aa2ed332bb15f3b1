package links

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

func TestURLNeedsAnOriginThatCoversIt(t *testing.T) {
	origins := &Origins{locations: map[string]s3url.URL{
		"all":    {Server: "one", Bucket: "data", Prefix: "open/"},
		"narrow": {Server: "one", Bucket: "data", Prefix: "open/photos/"},
		"twin":   {Server: "two", Bucket: "data", Prefix: "open/both/"},
	}}
	s := New(Config{Origins: origins})

	for text, want := range map[string]string{
		"s3://data/open":           "[all] one <nil>",
		"s3://data/open/photos/a":  "[narrow all] one <nil>",
		"s3://data@two/open/both":  "[twin] two <nil>",
		"s3://data@two/open":       "[] two",
		"s3://data/open/both":      "name the server",
		"s3://data/":               "not below an origin",
		"s3://data/opened":         "not below an origin",
		"s3://data/open/../closed": "not below an origin",
		"s3://other/open":          "not below an origin",
	} {
		url, _ := s3url.Parse(text)
		located, err := s.Locate(url)
		if got := fmt.Sprintln(origins.covering(url), located.Server, err); !strings.Contains(got, want) {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
}

func TestHeldObjectHasAChecksumOnlyAfterAllItsBytes(t *testing.T) {
	data := []byte("0123456789")
	info := objects.Info{Key: "a", Size: 10, Sum: objects.Sum{1}}
	h := NewHeld(info.Key, info.Sum)

	h.noteRead(objects.Info{Key: "a", Size: 5}, 0, []byte("other"))
	for _, read := range [][2]int64{{8, 10}, {0, 4}, {1, 2}, {5, 10}, {2, 10}} {
		if got := h.Content(); got != (objects.Sum{}) {
			t.Fatalf("got %s before the read of %v, want none", got, read)
		}
		h.noteRead(info, read[0], data[read[0]:read[1]])
	}

	if got, want := h.Content(), objects.SumOf(data); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
