//go:build seaweedfs

package buckets

import (
	"bytes"
	"testing"

	"github.com/minio/minio-go/v7"

	"github.com/framedb/framedb/internal/testkit/agenttest"
	"github.com/framedb/framedb/internal/testkit/s3test"
)

func TestLinkReadsSeaweedFS(t *testing.T) {
	s3 := s3test.StartSeaweed(t, s3test.SeaweedConfig{})
	s3.MakeBucket("lake")

	checkLinkToS3(t, s3Origin{
		endpoint: s3.Endpoint, accessKeyFile: s3.AccessKeyFile, secretKeyFile: s3.SecretKeyFile,
		write: func(key string, data []byte) {
			_, err := s3.Client.PutObject(t.Context(), "lake", key, bytes.NewReader(data), int64(len(data)), minio.PutObjectOptions{})
			agenttest.Must(t, err)
		},
		remove: func(key string) {
			agenttest.Must(t, s3.Client.RemoveObject(t.Context(), "lake", key, minio.RemoveObjectOptions{}))
		},
	})
}
