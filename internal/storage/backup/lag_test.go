package backup_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/storage/lag"
	"github.com/framedb/framedb/internal/testkit/s3test"
)

func TestTargetThatLagsDamagesNothing(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	proxy := s3.Proxy()
	proxy.Fail(s3test.Lag(func(key string) bool { return !strings.Contains(key, "/backups/one") }))

	through := target(s3)
	through.Endpoint = proxy.Endpoint
	repo := open(t, through)
	repo.LimitLag(lag.Limit)
	if err := repo.Check(t.Context()); err != nil {
		t.Fatal(err)
	}

	store, _ := newRedis(t)
	put(t, store, "o", content("o", 1000), objects.PutOptions{})
	mustBackUp(t, repo, store, "one")
	verify(t, repo, "one")
}
