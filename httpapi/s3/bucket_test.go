package s3_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// The other tests' objects are so small that a bucket keeps them as rows. These touch bodies.
func TestEndpointServesTheBodiesOfABucket(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	for name, place := range buckettest.Places(t) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			testBodiesIn(t, database, place)
		})
	}
}

func testBodiesIn(t *testing.T, database *mysqltest.Server, place buckettest.Place) {
	e := &endpoint{}
	e.api = apitest.StartWithStores(t, place.Stores, func(cfg *httpapi.Config) { cfg.Tokens, e.store = openTokens(t), cfg.Objects.Store })

	for name, test := range map[string]func(user, buckettest.Raw){
		"ranges": testBodyRanges, "copy": testBodyCopy, "conditions": testBodyConditions, "parts": testPartsAreFreed, "damage": testDamagedBody,
		"multipart": func(u user, _ buckettest.Raw) { testMultipart(u) },
	} {
		raw := e.api.BucketIn(place, wire.FrameDBID(name), database)
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(e.user(t, name, "dir"), raw)
		})
	}
}

// bodyBytes is the size of a body whose last block is short.
const bodyBytes = bodies.MaxInline + 1000

// wantBodies counts the bodies after a sweep that keeps none for their readers.
func (u user) wantBodies(raw buckettest.Raw, want int) {
	u.Helper()
	u.wantBodiesAfter(objects.SweepAges{}, raw, want)
}

func (u user) wantBodiesAfter(ages objects.SweepAges, raw buckettest.Raw, want int) {
	u.Helper()
	_, err := u.store(wire.FrameDBID(u.bucket)).Sweep(u.Context(), ages)
	check(u.T, err)

	if got := raw.Count(u.T); got != want {
		u.Errorf("got %d bodies, want %d", got, want)
	}
}

func testBodyRanges(u user, _ buckettest.Raw) {
	data := string(random(bodyBytes))
	u.expect("200", "PUT", "a", data)

	for header, want := range map[string]string{
		"0-0": data[:1], "65535-65536": data[65535:65537], "65536-": data[65536:], "-1001": data[bodyBytes-1001:], "5-999999": data[5:],
	} {
		if got := u.expect("206", "GET", "a", "", "Range: bytes="+header).body; got != want {
			u.Errorf("bytes=%s: got %d bytes that differ from the %d wanted", header, len(got), len(want))
		}
	}

	u.expect("InvalidRange", "GET", "a", "", fmt.Sprintf("Range: bytes=%d-", bodyBytes))
	if got := u.expect("200", "GET", "a", "", "Range: bytes=8-", `If-Range: "other"`).body; got != data {
		u.Errorf("got %d bytes, want the whole object", len(got))
	}
}

func testBodyCopy(u user, raw buckettest.Raw) {
	data, source := random(bodyBytes), "X-Amz-Copy-Source: "+u.bucket+"/"+u.dir+"a"
	u.expect("200", "PUT", "a", string(data))
	u.expect("200", "PUT", "a", "", source, "X-Amz-Metadata-Directive: REPLACE", "X-Amz-Meta-B: 2")
	u.expect("200", "PUT", "b", "", source)

	up := u.begin("c")
	u.expect("200", "PUT", up.target()+"&partNumber=1", "", source, fmt.Sprintf("X-Amz-Copy-Source-Range: bytes=7-%d", bodyBytes-1))
	parts, err := u.minio.ListObjectParts(u.Context(), u.bucket, u.dir+"c", up.id, 0, 10)
	check(u.T, err)
	up.complete("200", partEntry(1, parts.ObjectParts[0].ETag))

	u.expect("204", "DELETE", "a", "")
	u.wantBodies(raw, 2)
	u.expectObject("b", data)
	u.expectObject("c", data[7:])
}

func testBodyConditions(u user, raw buckettest.Raw) {
	first, second := random(bodyBytes), random(bodyBytes)
	etag := u.expect("200", "PUT", "a", string(first), "If-None-Match: *").Header.Get("ETag")
	u.expect("304", "GET", "a", "", "If-None-Match: "+etag)
	u.expect("200", "PUT", "a", string(second), "If-Match: "+etag)
	u.expect("PreconditionFailed", "GET", "a", "", "If-Match: "+etag)
	u.expect("PreconditionFailed", "DELETE", "a", "", "If-Match: "+etag)

	u.expectObject("a", second)
	u.wantBodies(raw, 1)
}

func testPartsAreFreed(u user, raw buckettest.Raw) {
	// Unlike a deleted object, a part is not kept for its readers.
	asOwner := objects.DefaultSweepAges()
	completed := u.begin("completed")
	completed.complete("200", completed.part(1, random(bodyBytes)))
	u.wantBodiesAfter(asOwner, raw, 1)

	up := u.begin("aborted")
	up.part(1, random(bodyBytes))
	up.part(1, random(bodyBytes))
	u.wantBodiesAfter(asOwner, raw, 2)
	u.expect("204", "DELETE", up.target(), "")
	u.wantBodiesAfter(asOwner, raw, 1)
}

func testDamagedBody(u user, raw buckettest.Raw) {
	etag := u.expect("200", "PUT", "a", string(random(bodyBytes))).Header.Get("ETag")
	raw.Damage(u.T, u.dir+"a")
	u.expect("InternalError", "GET", "a", "")

	u.expect("500", "HEAD", "a", "")
	u.expect("InternalError", "GET", "a", "", "Range: bytes=0-9")
	u.expect("InternalError", "GET", "a", "", "If-None-Match: "+etag)
	for _, method := range []string{"GET", "PUT", "DELETE"} {
		u.expect("PreconditionFailed", method, "a", "", "If-Match: "+etag)
	}

	// Without an ETag, a client that synchronizes takes the object for another one.
	if list := u.expect("200", "GET", "/"+u.bucket, "").body; !strings.Contains(list, fmt.Sprint("<Size>", bodyBytes)) || strings.Contains(list, "ETag") {
		u.Errorf("got %s, want the size and no ETag", list)
	}

	u.expect("200", "PUT", "a", "mended", "If-Match: *")
	u.expectObject("a", []byte("mended"))
	u.wantBodies(raw, 0)
}
