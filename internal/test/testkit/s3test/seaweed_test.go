//go:build seaweedfs

package s3test_test

import (
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestSeaweedKeepsObjectsWhenADiskIsLost(t *testing.T) {
	s := s3test.StartSeaweed(t, s3test.SeaweedConfig{Volumes: 2, Copies: 2})
	s.MakeBucket("bucket")
	content := func(i int) string { return strings.Repeat(fmt.Sprint(i), 200<<10) }
	put := func(i int) error {
		_, err := s.Client.PutObject(t.Context(), "bucket", fmt.Sprint(i), strings.NewReader(content(i)), 200<<10, minio.PutObjectOptions{})
		return err
	}
	for i := range 9 {
		if err := put(i); err != nil {
			t.Fatal(err)
		}
	}

	s.DestroyVolume(0)
	for i := range 9 {
		object, err := s.Client.GetObject(t.Context(), "bucket", fmt.Sprint(i), minio.GetObjectOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(object); err != nil || string(got) != content(i) {
			t.Errorf("object %d: got %d bytes, %v; want all of them", i, len(got), err)
		}
	}

	s.ReplaceVolume(0)
	testkit.Eventually(t, func() error { return put(9) })
}
