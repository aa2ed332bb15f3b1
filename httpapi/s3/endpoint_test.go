package s3_test

import (
	"bufio"
	"bytes"
	"cmp"
	"crypto/md5"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestEndpointServesS3Clients(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	e := startEndpoint(t)
	t.Run("narrow token", func(t *testing.T) { testNarrowToken(e.user(t, "mem", "narrow")) })
	t.Run("browsers", func(t *testing.T) { testBrowsers(e.user(t, "mem", "browsers")) })
	t.Run("error fields", func(t *testing.T) { testErrorFields(e.user(t, "mem", "fields")) })
	t.Run("recordings", func(t *testing.T) { testRecordingsOfOthers(e.user(t, "disk", "recordings")) })
	t.Run("host names", func(t *testing.T) { testHostNames(e.user(t, "mem", "hosts")) })
	for name, test := range map[string]func(user){
		"buckets": testBuckets, "metadata": testMetadata, "other writers": testOtherWriters, "reads": testReads, "conditional writes": testConditionalWrites,
		"refusals": testRefusals, "unclear writes": testUnclearWrites, "presigned": testPresigned, "listing": testListing, "copy": testCopy, "delete": testDelete,
		"multipart": testMultipart, "multipart checksums": testMultipartChecksums, "multipart refusals": testMultipartRefusals, "multipart listing": testMultipartListing,
		"listed metadata": testListedMetadata, "large listed metadata": testLargeListedMetadata, "versions": testVersions,
		"presigned v2": testPresignedV2, "media policy": testMediaPolicy,
	} {
		for _, bucket := range []string{"disk", "mem"} {
			t.Run(name+"/"+bucket, func(t *testing.T) {
				t.Parallel()
				test(e.user(t, bucket, strings.ReplaceAll(name, " ", "-")))
			})
		}
	}
}

func testNarrowToken(u user) {
	const frame = "cam?1?x__608x608"
	u.expect("200", "PUT", "/disk/narrow/a", "secret")
	u.expect("200", "PUT", "/mem/"+url.PathEscape(frame), "picture")
	u.token = "nat"
	u.expect("200", "PUT", "a", "own")
	u.expect("AccessDenied", "GET", "/disk/narrow/a", "")
	u.expect("AccessDenied", "GET", "/disk", "")
	u.expect("AccessDenied", "GET", "/mem/"+url.PathEscape(frame), "")
	u.expect("AccessDenied", "PUT", "a", "", "X-Amz-Copy-Source: disk/narrow/a")
	u.expect("AccessDenied", "PUT", "a", "", "X-Amz-Copy-Source: mem/"+url.PathEscape(frame))
	if body := u.expect("200", "POST", "/mem?delete", deleteList(frame)).body; !strings.Contains(body, "AccessDenied") {
		u.Error(body)
	}
	if body := u.expect("200", "GET", "/", "").body + u.expect("200", "GET", "/mem?prefix=cam", "").body; strings.Contains(body, "disk") || strings.Contains(body, frame) {
		u.Error(body)
	}
}

func testRecordingsOfOthers(u user) {
	u.api.Propose(state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "disk"}}})
	u.token = "dan"
	u.expect("AccessDenied", "PUT", "gate/2026-01-31/note", "")
	u.expect("200", "PUT", "gate-2/note", "")
}

func testBrowsers(u user) {
	const allowed, foreign, asks = "Origin: https://label.example", "Origin: https://other.example", "Access-Control-Request-Method: PUT"
	u.expect("200", "PUT", "a", "picture")
	link, err := u.minio.PresignedGetObject(u.Context(), u.bucket, u.dir+"a", time.Hour, nil)
	check(u.T, err)
	u.token = ""
	for _, c := range []struct {
		res  response
		want string
	}{
		{u.expect("200", "GET", link.RequestURI(), "", allowed), "https://label.example"},
		{u.expect("AccessDenied", "GET", "a", "", allowed), "https://label.example"},
		{u.expect("200", "OPTIONS", "a", "", allowed, asks), "https://label.example"},
		{u.expect("200", "GET", link.RequestURI(), "", foreign), ""},
		{u.expect("AccessForbidden", "OPTIONS", "a", "", foreign, asks), ""},
	} {
		if h := c.res.Header; h.Get("Access-Control-Allow-Origin") != c.want || h.Get("Vary") != "Origin" {
			u.Errorf("%s %v: %v", c.res.Request.Method, c.res.Request.Header, h)
		}
	}
	u.expect("NotImplemented", "POST", "/"+u.bucket, "--b--", "Content-Type: multipart/form-data; boundary=b")
}

func testErrorFields(u user) {
	u.expect("200", "PUT", "a", "0123456789")
	u.expect("200", "PUT", "empty", "")
	for want, res := range map[string]response{
		"<RangeRequested>bytes=10-</RangeRequested><ActualObjectSize>10<": u.send("GET", "a", "", "Range: bytes=10-"),
		"<ActualObjectSize>0<": u.send("GET", "empty", "", "Range: bytes=0-"),
		"<Key>fields/b<":       u.send("GET", "b", ""),
		"<Key>fields/c<":       u.send("PUT", "b", "", "X-Amz-Copy-Source: mem/fields/c"),
		"<BucketName>nowhere<": u.send("GET", "/nowhere/a", ""),
		"<BucketName>unknown<": u.send("PUT", "b", "", "X-Amz-Copy-Source: unknown/a"),
		"<UploadId>none<":      u.send("GET", "a?uploadId=none", ""),
		"<MaxSizeAllowed>255<": u.send("GET", strings.Repeat("a", 255), ""),
	} {
		if !strings.Contains(res.body, want) {
			u.Errorf("%s lacks %s", res.body, want)
		}
	}
}

func testBuckets(u user) {
	buckets, err := u.minio.ListBuckets(u.Context())
	if err != nil || len(buckets) != 2 || buckets[0].Name != "disk" || buckets[1].Name != "mem" {
		u.Errorf("%v, %v", buckets, err)
	}
	if body := u.expect("200", "GET", "/?max-buckets=1", "").body; !strings.Contains(body, "<ContinuationToken>disk<") || strings.Contains(body, "mem") {
		u.Error(body)
	}
	u.expect("200", "HEAD", "/"+u.bucket, "")
	u.expect("200", "PUT", "/"+u.bucket+"/", "")
	u.expect("404", "HEAD", "/nowhere", "")
	u.expect("AccessDenied", "DELETE", "/"+u.bucket, "")
	if body := u.expect("NoSuchBucket", "PUT", "/nowhere/a", "").body; !strings.Contains(body, "framedb storage create") {
		u.Error(body)
	}
}

// minio-go sends signed chunks, with the checksum in a signed trailer.
func testMetadata(u user) {
	data := random(200 << 10)
	put, err := u.minio.Client.PutObject(u.Context(), u.bucket, u.dir+"a", bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{
		ContentType: "text/html", ContentEncoding: "br", CacheControl: "max-age=5", Checksum: minio.ChecksumCRC64NVME,
		UserMetadata: map[string]string{"Note": `<a href="x">`},
	})
	if err != nil || put.ETag != fmt.Sprintf("%x", md5.Sum(data)) {
		u.Fatalf("%+v, %v", put, err)
	}
	u.expectObject("a", data)
	for _, method := range []string{"GET", "HEAD"} {
		h := u.expect("200", method, "a?response-content-disposition=inline%0D%0AX-Injected:%201", "", "X-Amz-Checksum-Mode: ENABLED").Header
		for name, want := range map[string]string{
			"ETag": `"` + put.ETag + `"`, "Content-Type": "text/html", "Content-Encoding": "br", "Cache-Control": "max-age=5", "Content-Length": "204800",
			"X-Amz-Meta-Note": `<a href="x">`, "X-Amz-Checksum-Crc64nvme": minio.ChecksumCRC64NVME.EncodeToString(data), "Content-Security-Policy": "sandbox",
			"X-Amz-Meta-Framedb-S3-Etag": "", "X-Injected": "", "Access-Control-Allow-Origin": "",
		} {
			if h.Get(name) != want {
				u.Errorf("%s: %s is %q, want %q", method, name, h.Get(name), want)
			}
		}
	}
	u.expect("200", "GET", "a?tagging", "")
}

// Other bytes under copied metadata must not keep the MD5 of the old ones.
func testOtherWriters(u user) {
	store, key := u.store(wire.FrameDBID(u.bucket)), objects.Key(u.dir+"a")
	u.expect("200", "PUT", "a", "old")
	info, err := store.Stat(u.Context(), key)
	check(u.T, err)
	info.User["city"] = "Zürich"
	info, err = store.Put(u.Context(), key, strings.NewReader("new"), objects.PutOptions{User: info.User, TTL: time.Hour})
	check(u.T, err)
	res := u.expect("200", "GET", "a", "")
	if res.body != "new" || res.Header.Get("ETag") != `"`+info.Sum.String()+`-1"` || res.Header.Get("X-Amz-Expiration") == "" ||
		res.Header.Get("X-Amz-Meta-City") != "=?UTF-8?b?WsO8cmljaA==?=" {
		u.Errorf("%q, %v", res.body, res.Header)
	}
}

func testReads(u user) {
	etag := u.expect("200", "PUT", "a", "0123456789").Header.Get("ETag")
	const past, future = "Sat, 29 Oct 1994 19:43:31 GMT", "Fri, 29 Oct 2100 19:43:31 GMT"
	for _, c := range []struct {
		outcome, body string
		headers       []string
	}{
		{"206", "234", []string{"Range: bytes=2-4"}},
		{"206", "789", []string{"Range: bytes=-3"}},
		{"206", "89", []string{"Range: bytes=8-99", "If-Range: " + etag}},
		{"200", "0123456789", []string{"Range: bytes=8-", `If-Range: "other"`}},
		{"200", "0123456789", []string{"Range: bytes=20-", `If-Range: "other"`}},
		{"InvalidRange", "", []string{"Range: bytes=10-"}},
		{"PreconditionFailed", "", []string{"Range: bytes=10-", `If-Match: "other"`}},
		{"200", "0123456789", []string{`If-Match: "other", ` + etag, "If-Unmodified-Since: " + past}},
		{"PreconditionFailed", "", []string{"If-Unmodified-Since: " + past}},
		{"304", "", []string{"If-None-Match: " + etag}},
		{"304", "", []string{"If-Modified-Since: " + future}},
		{"200", "0123456789", []string{`If-None-Match: "other"`, "If-Modified-Since: " + future}},
	} {
		if res := u.expect(c.outcome, "GET", "a", "", c.headers...); res.StatusCode < 400 && res.body != c.body {
			u.Errorf("%q: got %q", c.headers, res.body)
		}
	}
	if h := u.expect("206", "HEAD", "a", "", "Range: bytes=2-4").Header; h.Get("Content-Range") != "bytes 2-4/10" {
		u.Error(h)
	}
	u.expect("NoSuchKey", "GET", "missing", "")
	u.expect("200", "PUT", "folder/", "")
	u.expect("200", "GET", "folder/", "")

	u.expect("200", "GET", "folder/?partNumber=1", "")
	u.expect("InvalidArgument", "GET", "a?partNumber=1", "", "Range: bytes=2-4")
	if res := u.expect("206", "GET", "a?partNumber=1", ""); res.body != "0123456789" || res.Header.Get("Content-Range") != "bytes 0-9/10" {
		u.Errorf("part 1: got %q and %v, want the whole object", res.body, res.Header)
	}
}

func testConditionalWrites(u user) {
	u.expect("NoSuchKey", "PUT", "a", "0", "If-Match: *")
	etag := u.expect("200", "PUT", "a", "1", "If-None-Match: *").Header.Get("ETag")
	u.expect("PreconditionFailed", "PUT", "a", "2", "If-None-Match: *")
	u.expect("200", "PUT", "a", "3", "If-Match: "+etag)
	u.expect("PreconditionFailed", "PUT", "a", "4", "If-Match: "+etag)
	u.expect("PreconditionFailed", "DELETE", "a", "", "If-Match: "+etag)
	u.expectObject("a", []byte("3"))
}

func testRefusals(u user) {
	u.expect("200", "PUT", "a", "kept", "X-Amz-Acl: private")
	for header, outcome := range map[string]string{
		"Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==":             "BadDigest",
		"X-Amz-Checksum-Crc32: AAAAAA==":                    "BadDigest",
		"X-Amz-Content-Sha256: " + strings.Repeat("0", 64):  "XAmzContentSHA256Mismatch",
		"X-Amz-Meta-Large: " + strings.Repeat("x", 8000):    "MetadataTooLarge",
		"X-Amz-Meta-Framedb-S3-Etag: forged":                "InvalidArgument",
		"X-Amz-Write-Offset-Bytes: 4":                       "NotImplemented",
		"X-Amz-Server-Side-Encryption-Customer-Key: secret": "NotImplemented",
		"X-Amz-Tagging: a=b":                                "NotImplemented",
		`If-None-Match: "some-etag"`:                        "NotImplemented",
	} {
		u.expect(outcome, "PUT", "a", "lost", header)
	}
	for target, outcome := range map[string]string{
		"a?acl": "NotImplemented", "a?tagging": "NotImplemented", "a?partNumber=2": "NotImplemented", "a?versionId=7": "NotImplemented",
		"b/../a": "InvalidArgument", "./a": "InvalidArgument", "a%20": "InvalidArgument", "a%00": "InvalidArgument", strings.Repeat("a", 255): "KeyTooLongError",
	} {
		u.expect(outcome, "PUT", target, "lost")
		u.expect(outcome, "DELETE", target, "")
	}
	for token, outcome := range map[string]string{"": "AccessDenied", "bob": "AccessDenied", "con": "AccessDenied", "eve": "InvalidAccessKeyId"} {
		u.token = token
		u.expect(outcome, "PUT", "a", "lost")
		u.expect(outcome, "DELETE", "a", "")
		u.expect(outcome, "POST", "/"+u.bucket+"?delete", deleteList(u.dir+"a"))
		u.expect(cmp.Or(map[string]string{"bob": "200"}[token], outcome), "GET", "a", "")
	}
	u.expectObject("a", []byte("kept"))
}

// Each of these requests would destroy the object if a part of it were ignored.
func testUnclearWrites(u user) {
	const past = "If-Unmodified-Since: Mon, 01 Jan 2001 00:00:00 GMT"
	u.expect("200", "PUT", "a", "kept")
	u.expect("200", "PUT", "b", "other")
	u.expect("InvalidArgument", "PUT", "a", "", "X-Amz-Copy-Source: ")
	u.expect("InvalidArgument", "PUT", "a", "", "X-Amz-Copy-Source: "+u.bucket+"/"+u.dir+"b", "X-Amz-Copy-Source-Range: bytes=0-1")
	u.expect("NotImplemented", "PUT", "a", "lost", past)
	u.expect("NotImplemented", "DELETE", "a", "", past)

	// net/http would add a Content-Length.
	link, err := u.minio.PresignedPutObject(u.Context(), u.bucket, u.dir+"a", time.Hour)
	check(u.T, err)
	conn, err := net.Dial("tcp", link.Host)
	check(u.T, err)
	defer conn.Close()
	fmt.Fprintf(conn, "PUT %s HTTP/1.1\r\nHost: %s\r\n\r\n", link.RequestURI(), link.Host)
	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(u.T, err)
	defer res.Body.Close()
	if res.StatusCode != http.StatusLengthRequired {
		u.Errorf("a put without a length got %s", res.Status)
	}
	u.expectObject("a", []byte("kept"))

	u.expect("200", "PUT", "a", "")
	u.expectObject("a", nil)
}

func testPresigned(u user) {
	link, err := u.minio.Presign(u.Context(), "PUT", u.bucket, u.dir+"a b+c", time.Hour, url.Values{"x-amz-meta-from": {"link"}})
	check(u.T, err)
	stranger := u
	stranger.token = ""
	stranger.expect("200", "PUT", link.RequestURI(), "linked")
	stranger.expect("SignatureDoesNotMatch", "GET", link.RequestURI(), "")
	stranger.expect("AccessDenied", "PUT", link.RequestURI(), "", "X-Amz-Copy-Source: disk/secret")
	link, err = u.minio.PresignedGetObject(u.Context(), u.bucket, u.dir+"a b+c", time.Hour, nil)
	check(u.T, err)
	if res := stranger.expect("206", "GET", link.RequestURI(), "", "Range: bytes=1-"); res.body != "inked" || res.Header.Get("X-Amz-Meta-From") != "link" {
		u.Errorf("%q, %v", res.body, res.Header)
	}
}

// names lists the user's directory in pages of two entries.
func (u user) names(opts minio.ListObjectsOptions) (names []string) {
	opts.Prefix, opts.MaxKeys = u.dir, 2
	for o := range u.minio.ListObjectsIter(u.Context(), u.bucket, opts) {
		check(u.T, o.Err)
		names = append(names, strings.TrimPrefix(o.Key, u.dir))
	}
	return names
}

func testListing(u user) {
	keys := []string{"<a>&amp;", "b c+%41", "d/", "d//1", "d/2", "e/f/g", "é"}
	for _, key := range keys {
		u.expect("200", "PUT", url.PathEscape(key), "")
	}
	for _, v1 := range []bool{false, true} {
		if got := u.names(minio.ListObjectsOptions{UseV1: v1, Recursive: true}); !slices.Equal(got, keys) {
			u.Errorf("version 1 %v: %q", v1, got)
		}
		if got := u.names(minio.ListObjectsOptions{UseV1: v1, StartAfter: u.dir + keys[0]}); !slices.Equal(got, []string{"b c+%41", "d/", "é", "e/"}) {
			u.Errorf("version 1 %v, with folders: %q", v1, got)
		}
	}
	list := "/" + u.bucket + "?list-type=2&prefix=" + u.dir
	if body := u.expect("200", "GET", list, "").body; !strings.Contains(body, "&lt;a&gt;&amp;amp;</Key>") || !strings.Contains(body, fmt.Sprintf("%x", md5.Sum(nil))) {
		u.Error(body)
	}
	for _, bad := range []string{"&max-keys=-1", "&encoding-type=hex", "&continuation-token=!"} {
		u.expect("InvalidArgument", "GET", list+bad, "")
	}
}

func testCopy(u user) {
	other := map[string]string{"disk": "mem", "mem": "disk"}[u.bucket]
	original := other + "/" + u.dir + "to%20" + u.bucket
	source := "X-Amz-Copy-Source: " + original
	etag := u.expect("200", "PUT", "/"+original, "bytes", "Content-Type: text/csv", "X-Amz-Meta-A: 1").Header.Get("ETag")
	u.expect("200", "PUT", "a", "", source, "X-Amz-Copy-Source-If-Match: "+etag, "X-Amz-Meta-A: ignored")
	if h := u.expect("200", "HEAD", "a", "").Header; h.Get("ETag") != etag || h.Get("Content-Type") != "text/csv" || h.Get("X-Amz-Meta-A") != "1" {
		u.Error(h)
	}
	copyFromSelf := "X-Amz-Copy-Source: /" + u.bucket + "/" + u.dir + "a"
	u.expect("InvalidRequest", "PUT", "a", "", copyFromSelf)
	u.expect("200", "PUT", "a", "", copyFromSelf, "X-Amz-Metadata-Directive: REPLACE", "X-Amz-Meta-B: 2")
	if h := u.expect("200", "HEAD", "a", "").Header; h.Get("ETag") != etag || h.Get("X-Amz-Meta-A") != "" || h.Get("X-Amz-Meta-B") != "2" {
		u.Error(h)
	}
	u.expectObject("a", []byte("bytes"))
	u.expect("PreconditionFailed", "PUT", "b", "", source, "X-Amz-Copy-Source-If-None-Match: "+etag)
	u.expect("NoSuchKey", "PUT", "b", "", source+"-missing")
	u.expect("NoSuchBucket", "PUT", "b", "", "X-Amz-Copy-Source: nowhere/a")
	u.expect("404", "HEAD", "b", "")

	u.expect("200", "PUT", "c%20d", "space")
	u.expect("200", "PUT", "c%2Bd", "plus")
	for name, want := range map[string]string{"c+d": "space", "c%20d": "space", "c%2Bd": "plus"} {
		u.expect("200", "PUT", "e", "", "X-Amz-Copy-Source: "+u.bucket+"/"+u.dir+name)
		u.expectObject("e", []byte(want))
	}
}

func deleteList(keys ...string) string {
	return "<Delete><Object><Key>" + strings.Join(keys, "</Key></Object><Object><Key>") + "</Key></Object></Delete>"
}

func testDelete(u user) {
	for _, name := range []string{"a", "b", "c"} {
		u.expect("200", "PUT", name, name)
	}
	u.expect("204", "DELETE", "a", "")
	u.expect("204", "DELETE", "a", "")
	batch := "/" + u.bucket + "?delete"
	u.expect("MalformedXML", "POST", batch, deleteList(slices.Repeat([]string{u.dir + "c"}, 1001)...))
	u.expect("BadDigest", "POST", batch, deleteList(u.dir+"c"), "Content-MD5: 1B2M2Y8AsgTpgAmY7PhCfg==")
	u.expect("MaxMessageLengthExceeded", "POST", batch, deleteList(u.dir+"c")+strings.Repeat(" ", 4<<20), "Expect: 100-continue")
	body := u.expect("200", "POST", batch, deleteList(u.dir+"a", u.dir+"b", u.dir+"../c")).body
	if strings.Count(body, "<Deleted>") != 2 || !strings.Contains(body, "../c</Key><Code>InvalidArgument") {
		u.Error(body)
	}
	if got := u.names(minio.ListObjectsOptions{}); !slices.Equal(got, []string{"c"}) {
		u.Errorf("%q remain", got)
	}
	testkit.Until(u.T, "the deletions are audited and counted", func() error {
		log, err := os.ReadFile(u.auditFile)
		text := string(log) + u.metrics()
		for _, want := range []string{
			`"method":"DELETE","path":"/` + u.bucket + `/delete/a","request":{"s3":"DeleteObject"},"status":204`,
			`"path":"/` + u.bucket + `","request":{"deleted":["delete/a","delete/b"],"s3":"DeleteObjects"},"status":200`, `"token":"ada"`,
			`framedb_http_requests_total{method="DELETE",route="s3:DeleteObject",status="204"}`,
		} {
			if !strings.Contains(text, want) {
				return fmt.Errorf("%s is missing in %s", want, log)
			}
		}
		return err
	})
}

func (u user) metrics() string {
	r, _ := http.NewRequest("GET", u.api.URL+"/metrics", nil)
	r.Header.Set("Authorization", "Bearer "+secretOf("bob"))
	res, err := http.DefaultClient.Do(r)
	check(u.T, err)
	defer res.Body.Close()
	text, err := io.ReadAll(res.Body)
	check(u.T, err)
	return string(text)
}

func TestEndpointWithoutTokensAcceptsAnyKey(t *testing.T) {
	t.Parallel()
	cluster, e := redistest.StartCluster(t, 1), &endpoint{}
	e.api = apitest.StartWith(t, func(cfg *httpapi.Config) {
		e.store, cfg.S3Origins = cfg.Objects.Store, []string{"https://label.example"}
	})
	e.api.Cluster("mem", cluster)
	u := e.user(t, "mem", "open")
	_, err := u.minio.Client.PutObject(t.Context(), "mem", "open/a", strings.NewReader("chunks"), 6, minio.PutObjectOptions{})
	check(t, err)
	u.token = ""
	u.expect("200", "GET", "a?AWSAccessKeyId=any&Signature=any&Expires=1", "")
	u.expect("AccessDenied", "POST", "/mem?delete", deleteList("open/a"), "Sec-Fetch-Site: cross-site")
	u.expect("200", "PUT", "b", "", "Sec-Fetch-Site: cross-site", "Origin: https://label.example")
	u.expectObject("a", []byte("chunks"))

	// A value that another program wrote is served, but its ETag is unknown until it is read.
	check(t, cluster.Master().Client().Set(t.Context(), "open/a", "foreign", 0).Err())
	if res := u.expect("200", "GET", "a", "", "If-Modified-Since: Thu, 01 Jan 1970 00:00:00 GMT"); res.body != "foreign" {
		t.Error(res.body)
	}
	if body := u.expect("200", "GET", "/mem?prefix=open/a", "").body; !strings.Contains(body, "<Key>open/a<") || strings.Contains(body, "ETag") {
		t.Error(body)
	}
}
