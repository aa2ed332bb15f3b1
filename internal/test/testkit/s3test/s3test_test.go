package s3test_test

import (
	"crypto/md5"
	"encoding/base64"
	"net/http"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// TestServerRefusesInvalidRequests checks the refusals that the backup tests rely on.
func TestServerRefusesInvalidRequests(t *testing.T) {
	s := s3test.Start(t)
	s.MakeBucket("bucket")
	sum := md5.Sum([]byte("data"))
	create := func(secret, key, body string) error {
		c, err := minio.NewCore(s.Endpoint, &minio.Options{
			Creds: credentials.NewStaticV4(s3test.AccessKey, secret, ""), Region: s3test.Region,
			Transport: &http.Transport{DisableKeepAlives: true}, MaxRetries: 1,
		})
		if err != nil {
			t.Fatal(err)
		}
		var opts minio.PutObjectOptions
		opts.SetMatchETagExcept("*")
		_, err = c.PutObject(t.Context(), "bucket", key, strings.NewReader(body), int64(len(body)), base64.StdEncoding.EncodeToString(sum[:]), "", opts)
		return err
	}
	const key = "a b/ä+"
	if err := create(s3test.SecretKey, key, "data"); err != nil {
		t.Fatal(err)
	}
	s.Kill()
	if create(s3test.SecretKey, "other", "data") == nil {
		t.Error("a killed server answers")
	}
	s.Restart()
	for want, err := range map[string]error{
		"PreconditionFailed":    create(s3test.SecretKey, key, "data"),
		"BadDigest":             create(s3test.SecretKey, "other", "dada"),
		"SignatureDoesNotMatch": create("wrong", "other", "data"),
		"AccessDenied":          create("", "other", "data"),
	} {
		if minio.ToErrorResponse(err).Code != want {
			t.Errorf("got %v, want %s", err, want)
		}
	}
	if keys, data := s.Keys("bucket", ""), s.Read("bucket", key); len(keys) != 1 || string(data) != "data" {
		t.Errorf("stored %q with %q", keys, data)
	}
}
