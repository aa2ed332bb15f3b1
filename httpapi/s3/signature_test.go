package s3

import (
	"bufio"
	"bytes"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7/pkg/signer"
	"pgregory.net/rapid"
)

const (
	testKey    = "team/ada"
	testSecret = "a-secret-of-sixteen-bytes"
)

// received returns a request as a server gets it.
func received(t rapid.TB, r *http.Request) *http.Request {
	var wire bytes.Buffer
	if err := r.Write(&wire); err != nil {
		t.Fatal(err)
	}
	r, err := http.ReadRequest(bufio.NewReader(&wire))
	if err != nil {
		t.Fatal(err)
	}
	return r
}

func verifyAt(r *http.Request, now time.Time) (*chain, error) {
	query := r.URL.Query()
	s, err := parseSignature(r.Header, query)
	if err != nil {
		return nil, err
	}
	return s.verify(r, query, testSecret, now)
}

func codeName(err error) string {
	if err == nil {
		return ""
	}
	if e := toAPIError(err); e != nil {
		return e.Code
	}
	return err.Error()
}

// signed signs a request with minio-go, in its header or for an hour in its query.
func signed(t rapid.TB, presign bool, path string, query url.Values, meta string) *http.Request {
	r := http.Request{
		Method: http.MethodPut, URL: &url.URL{Scheme: "http", Host: "agent:5003", Path: path, RawQuery: query.Encode()},
		Header: http.Header{"X-Amz-Meta-Note": {meta}},
	}
	if presign {
		return received(t, signer.PreSignV4(r, testKey, testSecret, "", "any-region", 3600))
	}
	r.Header.Set(contentSHA256, unsignedPayload)
	return received(t, signer.SignV4(r, testKey, testSecret, "", "any-region"))
}

func TestSignatureCoversTheWholeRequest(t *testing.T) {
	changes := map[string]func(*http.Request){
		"method":       func(r *http.Request) { r.Method = http.MethodDelete },
		"path":         func(r *http.Request) { r.URL.Path += "/" },
		"host":         func(r *http.Request) { r.Host = "other:5003" },
		"query":        func(r *http.Request) { r.URL.RawQuery += "&acl" },
		"header":       func(r *http.Request) { r.Header.Add("X-Amz-Meta-Note", "more") },
		"added header": func(r *http.Request) { r.Header.Set(copySource, "secret/key") },
	}
	rapid.Check(t, func(t *rapid.T) {
		presign, path := rapid.Bool().Draw(t, "presign"), "/bucket/"+rapid.String().Draw(t, "key")
		query := url.Values{"prefix": {rapid.String().Draw(t, "prefix")}, "prefix-2": {""}}
		meta := rapid.StringMatching(`[ -~]*`).Draw(t, "meta")
		if _, err := verifyAt(signed(t, presign, path, query, meta), time.Now()); err != nil {
			t.Fatal(err)
		}
		for name, change := range changes {
			r := signed(t, presign, path, query, meta)
			change(r)
			if _, err := verifyAt(r, time.Now()); err == nil {
				t.Fatalf("a changed %s was accepted", name)
			}
		}
	})
}

func TestSignatureExpires(t *testing.T) {
	for _, c := range []struct {
		presign bool
		age     time.Duration
		want    string
	}{
		{false, 10 * time.Minute, ""}, {false, 20 * time.Minute, "RequestTimeTooSkewed"}, {false, -20 * time.Minute, "RequestTimeTooSkewed"},
		{true, 50 * time.Minute, ""}, {true, 70 * time.Minute, "AccessDenied"}, {true, -20 * time.Minute, "RequestTimeTooSkewed"},
	} {
		if _, err := verifyAt(signed(t, c.presign, "/b/k", nil, "x"), time.Now().Add(c.age)); codeName(err) != c.want {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

const (
	someCredential = "ada/20260102/us-east-1/s3/aws4_request"
	someHeader     = signatureAlgorithm + " Credential=" + someCredential + ", SignedHeaders=host;x-amz-date, Signature=00"
	someQuery      = "X-Amz-Algorithm=" + signatureAlgorithm + "&X-Amz-Credential=" + someCredential + "&X-Amz-Date=20260102T030405Z&X-Amz-SignedHeaders=host&X-Amz-Signature=00&X-Amz-Expires=60"
)

func requestWith(authorization, query string) *http.Request {
	return &http.Request{URL: &url.URL{RawQuery: query}, Header: http.Header{"Authorization": {authorization}, "X-Amz-Date": {"20260102T030405Z"}}}
}

func TestInvalidSignaturesGetS3ErrorCodes(t *testing.T) {
	for _, c := range []struct{ header, query, want, message string }{
		{"", "", "AccessDenied", "token"},
		{"AWS ada:c2ln", "", "InvalidRequest", "s3v4"},
		{"", "X-Amz-Algorithm=AWS4-ECDSA-P256-SHA256", "InvalidRequest", "s3v4"},
		{someHeader, "", "SignatureDoesNotMatch", "secret key"},
		{strings.Replace(someHeader, "/s3/", "/sqs/", 1), "", "AuthorizationHeaderMalformed", "credential"},
		{strings.Replace(someHeader, "20260102", "20260103", 1), "", "AuthorizationHeaderMalformed", "credential"},
		{strings.Replace(someHeader, "host;", "", 1), "", "AuthorizationHeaderMalformed", "host"},
		{strings.Replace(someHeader, "host;", "host;host;", 1), "", "AuthorizationHeaderMalformed", "once"},
		{"", someQuery, "SignatureDoesNotMatch", "secret key"},
		{"", someQuery + "4801", "AuthorizationQueryParametersError", "604800"},
	} {
		if _, err := verifyAt(requestWith(c.header, c.query), time.Now()); codeName(err) != c.want || !strings.Contains(err.Error(), c.message) {
			t.Errorf("%+v: %v", c, err)
		}
	}
}

func FuzzSignature(f *testing.F) {
	f.Add(someHeader, "")
	f.Add("", someQuery)
	f.Fuzz(func(t *testing.T, header, query string) {
		if _, err := verifyAt(requestWith(header, query), time.Now()); toAPIError(err) == nil {
			t.Fatalf("got %v", err)
		}
	})
}
