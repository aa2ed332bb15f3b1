package httpapi_test

import (
	"bytes"
	"compress/gzip"
	"io"
	"net/http"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/objects"
)

// TestContentEncodingIsPreserved: what was uploaded in an encoding is served in it, also
// after a copy, by REST or by the Go client.
func TestContentEncodingIsPreserved(t *testing.T) {
	t.Parallel()
	a := withObjects(t)
	base := a.tcp()
	var packed bytes.Buffer
	w := gzip.NewWriter(&packed)
	io.WriteString(w, "plain text")
	w.Close()
	a.do("PUT", corpus+"/page", packed.String(), "Content-Encoding", "gzip", "X-Framedb-Meta-Camera", "north").want(t, 201)
	a.do("PUT", corpus+"/copy", "", "X-Framedb-Copy-Source", "corpus/page").want(t, 201)
	store := objects.New(rest(t, base, "corpus"))
	if _, err := objects.Copy(t.Context(), store, "again", store, "copy", objects.CopyOptions{}); err != nil {
		t.Fatal(err)
	}
	for _, key := range []string{"page", "copy", "again"} {
		for _, method := range []string{"GET", "HEAD"} {
			if r := a.do(method, corpus+"/"+key, ""); r.header.Get("Content-Encoding") != "gzip" || r.header.Get("X-Framedb-Meta-Camera") != "north" {
				t.Errorf("%s %s: header %v", method, key, r.header)
			}
		}
		if got := readByGo(t, base+corpus+"/"+key); got != "plain text" {
			t.Errorf("%s reads %q by a client that decodes", key, got)
		}
	}
	if got := readByGo(t, base+corpus+"/page", "If-Match", objects.SumOf(packed.Bytes()).ETag()); got != "plain text" {
		t.Errorf("with If-Match: got %q, want the decoded text", got)
	}
	a.do("PUT", corpus+"/page", "plain", "Content-Encoding", "identity").want(t, 200)
	if r := a.get(corpus + "/page"); r.header["Content-Encoding"] != nil {
		t.Errorf("without an encoding: header %v", r.header)
	}
}

// readByGo reads as Go's client does by itself.
func readByGo(t *testing.T, url string, header ...string) string {
	t.Helper()
	transport := &http.Transport{}
	defer transport.CloseIdleConnections()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	for pair := range slices.Chunk(header, 2) {
		req.Header.Set(pair[0], pair[1])
	}
	res, err := transport.RoundTrip(req)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	body, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(body)
}

func TestObjectIsAnAttachmentOnlyWithoutAType(t *testing.T) {
	t.Parallel()
	a, _ := withRedis(t, 1)
	for contentType, want := range map[string]string{"": "attachment", "video/mp4": ""} {
		object := "/v1/framedbs/real/objects/clip" + want + ".mp4"
		a.do("PUT", object, "a video", "Content-Type", contentType).want(t, 201)

		got := a.get(object).want(t, 200).header
		if got.Get("Content-Type") != contentType || got.Get("Content-Disposition") != want {
			t.Errorf("got the headers %v, want the type %q and the disposition %q", got, contentType, want)
		}
	}
}
