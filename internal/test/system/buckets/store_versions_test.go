package buckets

import (
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestStoreAndTargetThatKeepVersionsAreNamed(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("bodies")
	s3.MakeBucket("backups")
	s3.KeepVersions("backups")

	entry := func(bucket string) string {
		const format = "[{name: s3, endpoint: '%s', bucket: %s, access_key_file: %s, secret_key_file: %s, insecure: true}]\n"
		return fmt.Sprintf(format, s3.Endpoint, bucket, s3.AccessKeyFile, s3.SecretKeyFile)
	}
	a := agenttest.Start(t, "FRAMEDB_CONFIG="+agenttest.File(t, "stores: "+entry("bodies")+"backup_targets: "+entry("backups")))
	a.AwaitOutput("status", 0, "backup target s3 keeps deleted objects", "lifecycle rule to the S3 bucket backups")

	// The agent has seen this store without versions.
	s3.KeepVersions("bodies")
	words := []string{"so bucket corpus never frees space", "lifecycle rule to the S3 bucket bodies", "NoncurrentVersionExpiration"}
	a.Framedb("bucket create corpus --store s3", 0, words...)
	a.AwaitOutput("status --check", 0, words...)
}
