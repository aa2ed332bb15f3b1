//go:build seaweedfs

package buckets

import (
	"bytes"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestLinkReadsSeaweedFS(t *testing.T) {
	s3 := s3test.StartSeaweed(t, s3test.SeaweedConfig{})
	s3.MakeBucket("lake")

	origin := s3Origin{
		endpoint: s3.Endpoint, accessKeyFile: s3.AccessKeyFile, secretKeyFile: s3.SecretKeyFile,
		write: func(key string, data []byte) {
			_, err := s3.Client.PutObject(t.Context(), "lake", key, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{})
			agenttest.Must(t, err)
		},
		remove: func(key string) {
			agenttest.Must(t, s3.Client.RemoveObject(t.Context(), "lake", key, minio.RemoveObjectOptions{}))
		},
	}
	a := checkLinkToS3(t, origin)

	// SeaweedFS lists the folder before the names that begin with its own.
	for _, name := range []string{"train/a", "train.csv", "train-old/b"} {
		origin.write("data/sets/"+name, []byte(name))
	}
	a.Framedb("bucket link corpus/sets/ lake:sets", 0, "shows 3 files")
	a.Framedb("bucket scan corpus/sets/", 0, "0 new, 0 changed, 0 gone")
}
