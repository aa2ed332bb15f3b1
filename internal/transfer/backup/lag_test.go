package backup_test

import (
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

func TestTargetThatLagsDamagesNothing(t *testing.T) {
	t.Parallel()
	s3 := startS3(t)
	proxy := s3.Proxy()
	proxy.Fail(s3test.Lag(func(string) bool { return true }))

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

	// The next backup sees the mark that a verification has only just written.
	flip(s3, pieceOf(s3, content("o", 1000)), 5)
	_, err := repo.Verify(t.Context(), source, "one", backup.VerifyOptions{})
	wantCode(t, "the verification", err, wire.CodeCorrupt, "")
	if report := mustBackUp(t, repo, store, "two"); report.Sent != 1000 {
		t.Errorf("got %d bytes uploaded, want the piece's 1000", report.Sent)
	}
}
