package s3_test

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestEndpointServesLargeObjects(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")

	e := &endpoint{}
	e.api = apitest.StartWith(t, func(cfg *httpapi.Config) { e.store = cfg.Objects.Store })
	e.api.Persistent("rows", database)
	files := e.api.Bucket("bucket", database)

	t.Run("limit of rows", func(t *testing.T) { testSizeLimit(e.user(t, "rows", "size"), objects.MaxSize) })
	t.Run("limit of a bucket", func(t *testing.T) { testSizeLimit(e.user(t, "bucket", "size"), objects.MaxBucketSize) })
	t.Run("new metadata", func(t *testing.T) { testNewMetadataKeepsTheFile(e.user(t, "bucket", "metadata"), files) })
	t.Run("newer metadata", func(t *testing.T) { testRelinkYieldsToNewerMetadata(t, e.api.Buckets, e.store("bucket")) })
}

// announce sends the head of a PUT, and returns the first response: 100 if the agent asks for the body.
func (u user) announce(target string, size int64) response {
	u.Helper()
	host := strings.TrimPrefix(u.api.S3URL, "http://")
	conn, err := net.Dial("tcp", host)
	check(u.T, err)
	defer conn.Close()

	const head = "PUT /%s/%s HTTP/1.1\r\nHost: %s\r\nContent-Length: %d\r\nExpect: 100-continue\r\n\r\n"
	_, err = fmt.Fprintf(conn, head, u.bucket, u.dir+target, host, size)
	check(u.T, err)

	res, err := http.ReadResponse(bufio.NewReader(conn), nil)
	check(u.T, err)
	body, err := io.ReadAll(res.Body)
	check(u.T, err)
	return response{res, string(body)}
}

func testSizeLimit(u user, limit int64) {
	up := u.begin("a")
	up.part(1, []byte("12345"))
	part := func(number int) string { return fmt.Sprint(up.target(), "&partNumber=", number) }

	if res := u.announce(part(2), limit-4); res.outcome() != "EntityTooLarge" {
		u.Errorf("a last part with one byte too many: got %s %s, want EntityTooLarge", res.Status, res.body)
	}
	up.part(900, []byte("67"))

	// A part that replaces another has that part's room too.
	for target, room := range map[string]int64{"a": limit, part(2): limit - 7, part(1): limit - 2, part(500): limit - 7} {
		res := u.announce(target, room+1)
		if res.outcome() != "EntityTooLarge" || !strings.Contains(res.body, fmt.Sprint("<MaxSizeAllowed>", limit)) {
			u.Errorf("%s with %d bytes: got %s %s, want EntityTooLarge with the limit", target, room+1, res.Status, res.body)
		}

		// The disk need not have room for it.
		if res := u.announce(target, room); res.outcome() == "EntityTooLarge" {
			u.Errorf("%s with %d bytes: got %s, want no refusal of the size", target, room, res.body)
		}
	}
}

func testNewMetadataKeepsTheFile(u user, files buckettest.Files) {
	fileOf := func(name string) os.FileInfo {
		info, err := os.Stat(files.PathOf(u.T, u.dir+name))
		check(u.T, err)
		return info
	}

	data, source := random(bodyBytes), "X-Amz-Copy-Source: "+u.bucket+"/"+u.dir+"a"
	etag := u.expect("200", "PUT", "a", string(data), "X-Amz-Meta-Old: 1").Header.Get("ETag")
	before := fileOf("a")

	u.expect("200", "PUT", "a", "", source, "X-Amz-Metadata-Directive: REPLACE", "Content-Type: video/mp4")
	u.expect("200", "PUT", "b", "", source)
	if !os.SameFile(before, fileOf("a")) || os.SameFile(before, fileOf("b")) {
		u.Error("got the wrong files, want the same one for the new metadata, and another for the copy")
	}

	info, err := u.minio.StatObject(u.Context(), u.bucket, u.dir+"a", minio.StatObjectOptions{})
	if err != nil || `"`+info.ETag+`"` != etag || info.ContentType != "video/mp4" || len(info.UserMetadata) > 0 {
		u.Errorf("got %+v and %v, want the ETag %s with only the new metadata", info, err, etag)
	}
	u.expectObject("a", data)
}

// The checksum does not show that the metadata has changed since the copy read it.
func testRelinkYieldsToNewerMetadata(t *testing.T, service *buckets.Service, store *objects.Store) {
	_, err := store.Put(t.Context(), "newer", bytes.NewReader(random(bodyBytes)), objects.PutOptions{})
	check(t, err)
	current, err := store.Stat(t.Context(), "newer")
	check(t, err)

	previous := current
	previous.Modified = current.Modified.Add(-time.Second)
	_, err = service.Relink(t.Context(), "bucket", previous, objects.PutOptions{}, func(int64) {})
	if !errors.Is(err, bodies.ErrNotRelinked) {
		t.Errorf("got %v, want ErrNotRelinked", err)
	}

	_, err = service.Relink(t.Context(), "bucket", current, objects.PutOptions{}, func(int64) {})
	check(t, err)
}
