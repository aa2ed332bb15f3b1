package s3_test

import (
	"bytes"
	"crypto/md5"
	"fmt"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"golang.org/x/sync/errgroup"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const partSize = 5 << 20

// upload is a multipart upload below the user's directory.
type upload struct {
	user
	name, id string
}

func (u user) begin(name string) upload {
	id, err := u.minio.NewMultipartUpload(u.Context(), u.bucket, u.dir+name, minio.PutObjectOptions{ContentType: "video/mp4"})
	check(u.T, err)
	return upload{u, name, id}
}

func (u upload) target() string { return url.PathEscape(u.name) + "?uploadId=" + u.id }

// part uploads a part and returns its entry for the list.
func (u upload) part(number int, data []byte) string {
	u.Helper()
	return partEntry(number, u.expect("200", "PUT", fmt.Sprint(u.target(), "&partNumber=", number), string(data)).Header.Get("ETag"))
}

func partEntry(number int, etag string) string {
	return fmt.Sprintf("<Part><PartNumber>%d</PartNumber><ETag>%s</ETag></Part>", number, etag)
}

func (u upload) complete(outcome, entries string, headers ...string) {
	u.Helper()
	u.expect(outcome, "POST", u.target(), "<CompleteMultipartUpload>"+entries+"</CompleteMultipartUpload>", headers...)
}

// isGone checks that nothing of the upload takes up space.
func (u upload) isGone() {
	u.Helper()
	page, err := u.store(wire.FrameDBID(u.bucket)).Hidden().ListSorted(u.Context(), objects.ListOptions{})
	if err != nil || slices.ContainsFunc(page.Objects, func(o objects.Info) bool { return strings.Contains(string(o.Key), u.id) }) {
		u.Errorf("%+v, %v", page, err)
	}
	u.expect("NoSuchUpload", "PUT", u.target()+"&partNumber=1", "late")
}

func testMultipart(u user) {
	u.expect("200", "PUT", "original", "0123456789")
	up, first := u.begin("a"), random(partSize)
	up.part(1, []byte("replaced"))
	up.part(2, []byte("left out"))
	up.part(1, first)
	u.expect("200", "PUT", up.target()+"&partNumber=7", "", "X-Amz-Copy-Source: "+u.bucket+"/"+u.dir+"original", "X-Amz-Copy-Source-Range: bytes=2-4")
	if got := u.names(minio.ListObjectsOptions{}); !slices.Equal(got, []string{"original"}) {
		u.Errorf("%q are visible", got)
	}
	one, seven := md5.Sum(first), md5.Sum([]byte("234"))
	parts := []minio.CompletePart{{PartNumber: 1, ETag: fmt.Sprintf("%x", one)}, {PartNumber: 7, ETag: fmt.Sprintf("%x", seven)}}
	want := fmt.Sprintf("%x-2", md5.Sum(append(one[:], seven[:]...)))
	complete := func() error {
		done, err := u.minio.CompleteMultipartUpload(u.Context(), u.bucket, u.dir+"a", up.id, parts, minio.PutObjectOptions{})
		if err == nil && done.ETag != want {
			return fmt.Errorf("the ETag is %s, want %s", done.ETag, want)
		}
		return err
	}
	var attempts errgroup.Group // a client that loses patience repeats the call
	attempts.Go(complete)
	attempts.Go(complete)
	check(u.T, attempts.Wait())
	check(u.T, complete())
	u.expectObject("a", append(first, "234"...))
	if h := u.expect("200", "HEAD", "a", "").Header; h.Get("ETag") != `"`+want+`"` || h.Get("Content-Type") != "video/mp4" || h.Get("X-Amz-Expiration") != "" {
		u.Error(h)
	}
	up.isGone()
	up.complete("NoSuchUpload", partEntry(1, parts[0].ETag))
}

func testMultipartChecksums(u user) {
	data := random(partSize + 100)
	for _, kind := range []minio.ChecksumType{minio.ChecksumCRC32C, minio.ChecksumFullObjectCRC32} {
		_, err := u.minio.Client.PutObject(u.Context(), u.bucket, u.dir+kind.String(), bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{PartSize: partSize, Checksum: kind})
		check(u.T, err)
		u.expectObject(kind.String(), data)
	}
	up := u.begin("a")
	entry := partEntry(1, u.expect("200", "PUT", up.target()+"&partNumber=1", "123456789", "X-Amz-Checksum-Crc32: y/Q5Jg==").Header.Get("ETag"))
	up.complete("InvalidPart", strings.Replace(entry, "</Part>", "<ChecksumCRC32>AAAAAA==</ChecksumCRC32></Part>", 1))
	up.complete("BadDigest", entry, "X-Amz-Checksum-Crc32: AAAAAA==")
	up.complete("InvalidRequest", entry, "X-Amz-Mp-Object-Size: 10")
	u.expect("404", "HEAD", "a", "")
	up.complete("200", entry, "X-Amz-Checksum-Crc32: y/Q5Jg==", "X-Amz-Mp-Object-Size: 9")
}

func testMultipartRefusals(u user) {
	u.expect("200", "PUT", "a", "kept")
	up := u.begin("a")
	one, two := up.part(1, []byte("1")), up.part(2, []byte("2"))
	var tooMany strings.Builder
	for i := range 10_001 {
		tooMany.WriteString(partEntry(i+1, "x"))
	}
	for entries, outcome := range map[string]string{
		one + two: "EntityTooSmall", two + one: "InvalidPartOrder", one + one: "InvalidPartOrder", partEntry(3, "x"): "InvalidPart", partEntry(1, "x"): "InvalidPart",
		"": "MalformedXML", "<Part/>": "MalformedXML", tooMany.String(): "MalformedXML",
	} {
		up.complete(outcome, entries)
	}
	up.complete("PreconditionFailed", one, "If-None-Match: *")
	for _, number := range []string{"", "0", "10001", "x"} {
		u.expect("InvalidArgument", "PUT", up.target()+"&partNumber="+number, "data")
	}
	u.expect("InvalidRange", "PUT", up.target()+"&partNumber=3", "", "X-Amz-Copy-Source: "+u.bucket+"/"+u.dir+"a", "X-Amz-Copy-Source-Range: bytes=0-4")
	for _, other := range []upload{{u, "b", up.id}, {u, "a", ""}, {u, "a", "../" + up.id}} {
		other.complete("NoSuchUpload", one)
		u.expect("NoSuchUpload", "DELETE", other.target(), "")
	}
	u.expect("204", "DELETE", up.target(), "")
	up.isGone()
	up.complete("NoSuchUpload", one)
	u.expectObject("a", []byte("kept"))
}

func testMultipartListing(u user) {
	z, a1, a2 := u.begin("z z"), u.begin("a"), u.begin("a")
	u.begin("f/1")
	u.begin("f/2")
	var got []string
	for page := (minio.ListMultipartUploadsResult{IsTruncated: true}); page.IsTruncated; {
		var err error
		page, err = u.minio.ListMultipartUploads(u.Context(), u.bucket, u.dir, page.NextKeyMarker, page.NextUploadIDMarker, "/", 1)
		check(u.T, err)
		for _, entry := range page.Uploads {
			got = append(got, entry.Key+entry.UploadID)
		}
		for _, folder := range page.CommonPrefixes {
			got = append(got, folder.Prefix)
		}
	}
	if want := []string{u.dir + "a" + a1.id, u.dir + "a" + a2.id, u.dir + "f/", u.dir + "z z" + z.id}; !slices.Equal(got, want) {
		u.Errorf("got %q, want %q", got, want)
	}
	for _, number := range []int{10_000, 2, 10} {
		z.part(number, []byte("abc"))
	}
	page, err := u.minio.ListObjectParts(u.Context(), u.bucket, u.dir+z.name, z.id, 2, 1)
	if err != nil || len(page.ObjectParts) != 1 || page.ObjectParts[0].Size != 3 || page.NextPartNumberMarker != 10 || !page.IsTruncated {
		u.Errorf("%+v, %v", page, err)
	}
	hidden, err := u.store(wire.FrameDBID(u.bucket)).Hidden().ListSorted(u.Context(), objects.ListOptions{})
	if err != nil || len(hidden.Objects) < 8 || slices.ContainsFunc(hidden.Objects, func(o objects.Info) bool { return o.Expires.IsZero() }) {
		u.Errorf("records and parts must expire: %+v, %v", hidden, err)
	}
}
