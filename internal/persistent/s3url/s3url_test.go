package s3url

import (
	"strings"
	"testing"

	"pgregory.net/rapid"

	"github.com/framedb/framedb/client/wire"
)

// Links are stored with these origins.
func TestURLKeepsItsOrigin(t *testing.T) {
	for text, want := range map[string]string{
		"s3://data@lake":                  "url.lake:data/",
		"s3://data@lake:443":              "url.lake:data/",
		"s3://data@my_lake:9000/a b/%41?": "url.my_ulake_p9000:data/a b/%41?/",
		"s3://data@[::1]/a@b:c/":          "url._l_p_p1_r:data/a@b:c/",
	} {
		if url, err := Parse(text); err != nil || url.Origin() != want {
			t.Errorf("%s: got %s and %v, want %s", text, url.Origin(), err, want)
		}
	}

	for _, origin := range []string{"lake:data/", "/url.lake:data/", "url.lake:"} {
		if url, isURL := FromOrigin(origin); isURL {
			t.Errorf("%s: got %v, want no URL", origin, url)
		}
	}
}

func TestURLIsRefusedWithoutItsText(t *testing.T) {
	for _, text := range []string{
		"data/hidden", "s3://", "s3://key:hidden@data/", "s3://key:hidden/x@data/", "s3://data@/", "s3://Data/",
		"s3://data/\n", "s3://data/\xff", "s3://data/" + strings.Repeat("a", maxPrefix),
	} {
		if _, err := Parse(text); err == nil || strings.Contains(err.Error(), "hidden") {
			t.Errorf("%q: got %v, want an error without the text", text, err)
		}
	}
}

func TestServerHasOneSpelling(t *testing.T) {
	for endpoint, want := range map[string]string{
		"Lake:443": "lake", "lake.": "lake", "lake.:8080": "lake:8080",
		"http://lake": "lake:80", "http://lake.:80": "lake:80", "http://[::1]": "[::1]:80", "http://lake:9000": "lake:9000",
	} {
		if got := ServerOf(strings.CutPrefix(endpoint, "http://")); got != want {
			t.Errorf("%s: got %s, want %s", endpoint, got, want)
		}
	}
}

func checkRoundTrip(t rapid.TB, text string) {
	url, err := Parse(text)
	if err != nil || url.Server == "" {
		return
	}

	parsed, _ := Parse(url.Qualified())
	if linked, _ := FromOrigin(url.Origin()); parsed != url || linked != url {
		t.Fatalf("got %#v and %#v, want %#v", parsed, linked, url)
	}

	spec := wire.LinkSpec{Folder: "d/", Origin: url.Origin()}
	if err := spec.Validate(); err != nil && len(spec.Origin) <= wire.MaxOrigin && !strings.Contains(url.Prefix, "://") {
		t.Fatalf("got %v, want a valid link", err)
	}
}

func TestURLSurvivesItsOrigin(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		checkRoundTrip(t, rapid.StringMatching(`s3://[a-z]{3,9}@[_upl.-]{0,9}[a-z](:[0-9]{1,4})?/\PC{0,20}`).Draw(t, "url"))
	})
}

func FuzzParse(f *testing.F) {
	f.Add("s3://data@[::1]:9000/photos")
	f.Fuzz(func(t *testing.T, text string) { checkRoundTrip(t, text) })
}

func TestBucketMayHaveAnUnderscore(t *testing.T) {
	url, err := Parse("s3://my_photos@s3.test/2026/")
	if got, _ := FromOrigin(url.Origin()); err != nil || got != url || got.Bucket != "my_photos" {
		t.Errorf("got %+v and %v, want the bucket my_photos", got, err)
	}
}
