package backup

import (
	"testing"
	"time"

	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// A run that has not read the marks for too long is spoiled for good.
func TestGuardInvalidatesRunAfterLongGap(t *testing.T) {
	t.Parallel()
	s3 := s3test.Start(t)
	s3.MakeBucket("backups")
	repo, err := New(Target{
		Name: "t", Endpoint: s3.Endpoint, Bucket: "backups", Insecure: true, AccessKeyFile: s3.AccessKeyFile, SecretKeyFile: s3.SecretKeyFile,
	}, Config{})
	if err != nil {
		t.Fatal(err)
	}
	defer repo.Close()
	loc, err := repo.locationOf("a")
	if err != nil {
		t.Fatal(err)
	}
	m := &backupRun{repo: repo, location: loc, index: &index{}}
	valid := guard{run: m, read: time.Now()}
	late := guard{run: m, read: time.Now().Add(-maxGap - time.Second)}
	for range 2 {
		if err := valid.check(t.Context()); err != nil {
			t.Errorf("in time: %v", err)
		}
		if err := late.check(t.Context()); err != errInvalidated {
			t.Errorf("after a gap: %v", err)
		}
	}
}
