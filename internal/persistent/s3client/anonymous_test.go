package s3client

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestAnonymousReaderReadsOnlyAPublicBucket(t *testing.T) {
	s3 := s3test.Start(t)
	s3.MakeBucket("lake")
	s3.Write("lake", "a", []byte("text"))

	r, err := NewReader(Target{Name: "lake", Endpoint: s3.Endpoint, Bucket: "lake", Insecure: true, Anonymous: true}, 1)
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()

	var listed Object
	list := func() error {
		return r.ListSorted(t.Context(), "", func() {}, func(o Object) error {
			listed = o
			return nil
		})
	}
	if err := list(); err == nil || wire.AsError(err).Field != "anonymous" {
		t.Errorf("got %v for a private bucket, want an error of the field anonymous", err)
	}

	s3.Publish()
	if err := list(); err != nil || listed.Key != "a" {
		t.Fatalf("got %+v and %v, want the object", listed, err)
	}

	body, err := r.Open(t.Context(), Section{Key: "a", Size: 4, Length: 4, IsVersion: func(o Object) bool { return o.ETag == listed.ETag }})
	if err != nil {
		t.Fatal(err)
	}
	body.Close()
}
