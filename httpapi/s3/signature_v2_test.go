package s3

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/s3utils"
	"github.com/minio/minio-go/v7/pkg/signer"
	"pgregory.net/rapid"
)

func verifyV2At(r *http.Request, now time.Time) error {
	p, err := parsePresignedV2(r, r.URL.Query(), onObject, "")
	if err != nil {
		return err
	}
	return p.verify(testSecret, now)
}

// signedV2 presigns a request with minio-go.
func signedV2(t rapid.TB, method, path string, query url.Values, h http.Header, life time.Duration) *http.Request {
	target := &url.URL{Scheme: "http", Host: "agent:5003", Path: path, RawPath: s3utils.EncodePath(path), RawQuery: query.Encode()}
	r := http.Request{Method: method, URL: target, Header: h.Clone()}
	return received(t, signer.PreSignV2(r, testKey, testSecret, int64(life/time.Second), false))
}

func addToQuery(text string) func(*http.Request) {
	return func(r *http.Request) { r.URL.RawQuery += "&" + text }
}

func TestSignatureV2CoversTheWholeRequest(t *testing.T) {
	changes := map[string]func(*http.Request){
		"method":             func(r *http.Request) { r.Method = http.MethodGet },
		"path":               func(r *http.Request) { r.URL.Path += "/" },
		"expiry":             func(r *http.Request) { r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "Expires=", "Expires=1", 1) },
		"header":             func(r *http.Request) { r.Header.Add("X-Amz-Meta-Note", "more") },
		"missing header":     func(r *http.Request) { r.Header.Del("X-Amz-Meta-Note") },
		"added header":       func(r *http.Request) { r.Header.Set("X-Amz-Meta-Other", "1") },
		"content type":       func(r *http.Request) { r.Header.Set("Content-Type", "text/html") },
		"unsigned parameter": addToQuery("x-id=PutObject"),
		"signed parameter":   addToQuery("partNumber=1"),
		"repeated parameter": addToQuery("uploadId=other"),
		"header in the URL":  addToQuery("X-Amz-Meta-Other=1"),
		"type in the URL":    addToQuery("content-type=text/html"),
	}

	rapid.Check(t, func(t *rapid.T) {
		path := "/bucket/k" + rapid.String().Draw(t, "key")
		query := url.Values{"uploadId": {rapid.StringMatching(`[^&]*`).Draw(t, "upload")}}
		h := http.Header{"X-Amz-Meta-Note": {rapid.StringMatching(`[!-~]*`).Draw(t, "meta")}, "Content-Type": {"video/mp4"}}
		if err := verifyV2At(signedV2(t, http.MethodPut, path, query, h, time.Hour), time.Now()); err != nil {
			t.Fatal(err)
		}

		for name, change := range changes {
			r := signedV2(t, http.MethodPut, path, query, h, time.Hour)
			change(r)
			if verifyV2At(r, time.Now()) == nil {
				t.Fatalf("got no error for a changed %s", name)
			}
		}
	})
}

// Both changes leave the signed text as it is.
func TestSignatureV2RefusesAValueThatSwallowsTheNext(t *testing.T) {
	query := url.Values{"response-content-language": {"en"}, "response-content-type": {"text/plain"}}
	r := signedV2(t, http.MethodGet, "/b/k", query, http.Header{}, time.Hour)
	r.URL.RawQuery = strings.Replace(r.URL.RawQuery, "en&response-content-type=", "en%26response-content-type%3D", 1)
	if err := verifyV2At(r, time.Now()); codeName(err) != malformedQuery.name {
		t.Errorf("joined parameters: got %v, want %s", err, malformedQuery.name)
	}

	r = signedV2(t, http.MethodPut, "/b/k", nil, http.Header{"X-Amz-Meta-A": {"1"}, "X-Amz-Meta-B": {"2"}}, time.Hour)
	r.Header = http.Header{}
	addToQuery("x-amz-meta-a=1%0Ax-amz-meta-b:2")(r)
	if err := verifyV2At(r, time.Now()); codeName(err) != malformedQuery.name {
		t.Errorf("joined headers: got %v, want %s", err, malformedQuery.name)
	}
}

// The Kelvin sign becomes a k in lower case, so the signed text stays, and the checksum would be ignored.
func TestSignatureV2RefusesAHeaderNameOutsideASCII(t *testing.T) {
	r := signedV2(t, http.MethodPut, "/b/k", nil, http.Header{"X-Amz-Checksum-Crc32": {"AAAAAA=="}}, time.Hour)
	r.Header = http.Header{}
	addToQuery(url.QueryEscape("x-amz-chec\u212asum-crc32") + "=AAAAAA==")(r)

	if err := verifyV2At(r, time.Now()); codeName(err) != malformedQuery.name {
		t.Errorf("got %v, want %s", err, malformedQuery.name)
	}
}

// boto3 repeats signed headers in the query. The request must not replace them.
func TestSignatureV2RefusesAHeaderThatDiffersFromTheURL(t *testing.T) {
	for sent, want := range map[string]string{"video/mp4": "", "text/html": signatureDoesNotMatch.name} {
		r := signedV2(t, http.MethodPut, "/b/k", nil, http.Header{"Content-Type": {"video/mp4"}}, time.Hour)
		addToQuery("content-type=video%2Fmp4")(r)
		r.Header.Set("Content-Type", sent)

		if err := verifyV2At(r, time.Now()); codeName(err) != want {
			t.Errorf("%s: got %v, want %q", sent, err, want)
		}
	}
}

func TestSignatureV2LimitsWhatItsSignerMayAskFor(t *testing.T) {
	for _, c := range []struct {
		name, method string
		header       http.Header
		life         time.Duration
		want         string
	}{
		{"7 days", http.MethodHead, http.Header{}, maxPresigned, ""},
		{"longer", http.MethodGet, http.Header{}, maxPresigned + time.Hour, malformedQuery.name},
		{"expired", http.MethodGet, http.Header{}, -time.Second, accessDenied.name},
		{"copy", http.MethodPut, http.Header{copySource: {"b/other"}}, time.Hour, accessDenied.name},
		{"delete", http.MethodDelete, http.Header{}, time.Hour, invalidRequest.name},
	} {
		r := signedV2(t, c.method, "/b/k", nil, c.header, c.life)
		if err := verifyV2At(r, time.Now()); codeName(err) != c.want {
			t.Errorf("%s: got %v, want %q", c.name, err, c.want)
		}
	}
}

func FuzzSignatureV2(f *testing.F) {
	f.Add("AWSAccessKeyId=ada&Signature=x&Expires=1&content-type=a&x-amz-meta-a=1&versionId=null")
	f.Fuzz(func(t *testing.T, query string) {
		r := &http.Request{Method: http.MethodPut, URL: &url.URL{Path: "/b/k", RawQuery: query}}
		if err := verifyV2At(r, time.Now()); toAPIError(err) == nil {
			t.Fatalf("got %v, want an error of S3", err)
		}
	})
}
