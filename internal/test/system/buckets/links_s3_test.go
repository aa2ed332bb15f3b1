package buckets

import (
	"net/http"
	"slices"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestLinkOnlyReadsS3(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("lake")
	a := checkLinkToS3(t, s3Origin{
		endpoint: s3.Endpoint, accessKeyFile: s3.AccessKeyFile, secretKeyFile: s3.SecretKeyFile,
		write:  func(key string, data []byte) { s3.Write("lake", key, data) },
		remove: func(key string) { s3.Remove("lake", key) },
	})

	s3.Kill()
	wantStatusOfGet(a, "raw/large", http.StatusServiceUnavailable)
	a.Framedb("object list corpus/raw/", 0, "raw/large")

	s3.Restart()
	a.Framedb("bucket remove corpus --yes", 0)
	want := []string{"data/2026-old/x", "data/2026/.trash/1", "data/2026/.trash/2", "data/2026/a b+%/caf\u00e9.txt", "data/2026/large"}
	if got := s3.Keys("lake", ""); !slices.Equal(got, want) {
		t.Errorf("got the keys %q, want %q", got, want)
	}
}
