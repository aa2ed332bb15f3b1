package s3_test

import (
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/raftstore/state"
)

func testListedMetadata(u user) {
	u.expect("200", "PUT", "a", "", "Content-Type: text/csv", "Cache-Control: no-store", "X-Amz-Meta-Mc-Attrs: <a>&")
	want := map[string]string{"content-type": "text/csv", "cache-control": "no-store", "X-Amz-Meta-Mc-Attrs": "<a>&"}

	for _, versions := range []bool{false, true} {
		opts := minio.ListObjectsOptions{Prefix: u.dir, WithMetadata: true, WithVersions: versions}
		got := slices.Collect(u.minio.ListObjectsIter(u.Context(), u.bucket, opts))
		if len(got) != 1 || !maps.Equal(got[0].UserMetadata, want) {
			u.Errorf("versions %v: got %+v, want one object with %v", versions, got, want)
		}
	}

	list := "/" + u.bucket + "?list-type=2&prefix=" + u.dir
	if body := u.expect("200", "GET", list, "").body; strings.Contains(body, "UserMetadata") {
		u.Errorf("got %s, want no metadata", body)
	}
	u.expect("InvalidArgument", "GET", list+"&metadata=yes", "")
}

func testLargeListedMetadata(u user) {
	want := []string{"00/", "99/"}
	for _, folder := range want {
		u.expect("200", "PUT", folder+"a", "")
	}
	for i := range 60 {
		want = append(want, fmt.Sprint(10+i))
		u.expect("200", "PUT", fmt.Sprint(10+i), "", "X-Amz-Meta-Large: "+strings.Repeat("x", 7000))
	}

	first := u.expect("200", "GET", "/"+u.bucket+"?list-type=2&metadata=true&prefix="+u.dir, "").body
	if !strings.Contains(first, "<IsTruncated>true<") {
		u.Errorf("got one page of %d bytes, want several", len(first))
	}

	var got []string
	for o := range u.minio.ListObjectsIter(u.Context(), u.bucket, minio.ListObjectsOptions{Prefix: u.dir, WithMetadata: true}) {
		check(u.T, o.Err)
		got = append(got, strings.TrimPrefix(o.Key, u.dir))
	}
	slices.Sort(got)
	slices.Sort(want)
	if !slices.Equal(got, want) {
		u.Errorf("got %q, want %q", got, want)
	}
}

func testVersions(u user) {
	if got, err := u.minio.GetBucketVersioning(u.Context(), u.bucket); err != nil || got.Status != "" {
		u.Errorf("got %+v and %v, want no status", got, err)
	}
	u.expect("NotImplemented", "PUT", "/"+u.bucket+"?versioning", "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>")
	u.expect("InvalidArgument", "GET", "/"+u.bucket+"?versions&key-marker=a&version-id-marker=7", "")

	keys := []string{"a", "b c+%41", "d/1", "d/2", "é"}
	for _, key := range keys {
		u.expect("200", "PUT", url.PathEscape(key), "")
	}
	if got := u.names(minio.ListObjectsOptions{WithVersions: true, Recursive: true}); !slices.Equal(got, keys) {
		u.Errorf("got %q, want %q", got, keys)
	}
	if got, want := u.names(minio.ListObjectsOptions{WithVersions: true}), []string{"a", "b c+%41", "é", "d/"}; !slices.Equal(got, want) {
		u.Errorf("with folders: got %q, want %q", got, want)
	}

	// Clients pass both markers to the request for the next page.
	first := u.expect("200", "GET", "/"+u.bucket+"?versions&max-keys=1&prefix="+u.dir, "").body
	if want := "a</NextKeyMarker><NextVersionIdMarker>null<"; !strings.Contains(first, want) {
		u.Errorf("got %s, want %s", first, want)
	}

	for o := range u.minio.ListObjectsIter(u.Context(), u.bucket, minio.ListObjectsOptions{Prefix: u.dir + "a", WithVersions: true}) {
		if o.VersionID != "null" || !o.IsLatest {
			u.Errorf("got %+v, want the latest version null", o)
		}
	}
}

func testPresignedV2(u user) {
	signer, err := minio.New(strings.TrimPrefix(u.api.S3URL, "http://"), &minio.Options{
		Creds: credentials.NewStaticV2("ada", secretOf("ada"), ""), Region: "any",
	})
	check(u.T, err)
	presign := func(method, key string) string {
		link, err := signer.Presign(u.Context(), method, u.bucket, key, time.Hour, nil)
		check(u.T, err)
		return link.RequestURI()
	}

	// send would add x-amz-content-sha256, which these URLs do not sign.
	const plain = "X-Amz-Content-Sha256"
	key := u.dir + "a b+c?é"
	u.token = ""
	u.expect("200", "PUT", presign("PUT", key), "linked", plain)
	u.expect("200", "HEAD", presign("HEAD", key), "", plain)
	u.expect("200", "GET", strings.TrimPrefix(presign("GET", key), "/"+u.bucket), "", plain, "Host: "+u.bucket+".s3.example")
	if got := u.expect("206", "GET", presign("GET", key), "", plain, "Range: bytes=1-").body; got != "inked" {
		u.Errorf("got %q, want %q", got, "inked")
	}

	u.expect("SignatureDoesNotMatch", "PUT", presign("GET", key), "lost", plain)
	u.expect("SignatureDoesNotMatch", "PUT", presign("PUT", key), "lost", plain, "X-Amz-Meta-A: 1")
	u.expect("AccessDenied", "PUT", presign("PUT", key)+"&x-amz-copy-source=disk/secret", "", plain)
	u.expect("AccessDenied", "GET", presign("GET", key)+"&tagging", "", plain)
	u.expect("InvalidAccessKeyId", "GET", strings.Replace(presign("GET", key), "=ada", "=eve", 1), "", plain)
	u.expect("InvalidRequest", "GET", "/"+u.bucket+"?AWSAccessKeyId=ada&Signature=x&Expires=1", "", plain)
	u.expectObject("a b+c?é", []byte("linked"))
}

func testMediaPolicy(u user) {
	u.expect("200", "PUT", "video", "", "Content-Type: video/mp4")
	u.expect("200", "PUT", "page", "", "Content-Type: text/html")

	for target, want := range map[string]string{
		"video": web.MediaPolicy, "video?response-content-type=text/html": "sandbox",
		"page": "sandbox", "page?response-content-type=audio/ogg": web.MediaPolicy,
	} {
		if got := u.expect("200", "GET", target, "").Header.Get("Content-Security-Policy"); got != want {
			u.Errorf("%s: got %q, want %q", target, got, want)
		}
	}
}

// The tests of the Python client create buckets, because they have an agent that starts them.
func TestCreateBucketRefusesWithoutAChange(t *testing.T) {
	t.Parallel()
	start := func(configure func(*httpapi.Config)) user {
		e := &endpoint{api: apitest.StartWith(t, configure)}
		return e.user(t, "new", "")
	}
	refuses := func(u user, outcome, message, target, body string, headers ...string) {
		t.Helper()
		if got := u.expect(outcome, "PUT", target, body, headers...).body; !strings.Contains(got, message) {
			t.Errorf("got %s, want %q", got, message)
		}
		u.expect("404", "HEAD", target, "")
	}

	writer := start(func(cfg *httpapi.Config) { cfg.Tokens = openTokens(t) })
	refuses(writer, "AccessDenied", "role admin", "/new", "")

	u := start(func(*httpapi.Config) {})
	refuses(u, "InvalidBucketName", "lower-case", "/my.bucket", "")
	refuses(u, "MalformedXML", "to store an object", "/new", "the bytes of a file")
	refuses(u, "NotImplemented", "locks", "/new", "", "X-Amz-Bucket-Object-Lock-Enabled: true")
	refuses(u, "NotImplemented", "tags", "/new", "<CreateBucketConfiguration><Tags><Tag/></Tags></CreateBucketConfiguration>")

	bodies := &wire.Bodies{Node: "n1", Set: "video", Identity: strings.Repeat("a", 16)}
	spec := wire.StorageSpec{NodeTag: "node-1", Exclusive: true, Bodies: bodies}
	u.api.Propose(state.CreateStorage{ID: "video-n1", Spec: spec, Password: "the-password-of-the-bucket"})
	refuses(u, "NoSuchBucket", "video-n1", "/video", "")

	// A bucket with this name would hide the clusters from a listing of their prefix.
	onNode := wire.ClusterSpec{NodeTag: "node-1", Node: "n1", Replicas: 1, Quorum: 1}
	u.api.Propose(state.CreateClusters{Names: []wire.ClusterName{"hot-n1"}, Spec: onNode})
	refuses(u, "NoSuchBucket", "hot-n1", "/hot", "")
}
