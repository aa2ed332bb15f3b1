package buckets_test

import (
	"context"
	"io/fs"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/buckets"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
)

func TestDatabaseThatCannotBeReadIsNotCalledLost(t *testing.T) {
	t.Parallel()
	service := buckets.New(buckets.Config{
		Node: "n1", Dir: t.TempDir(),
		HasDatabase: func(context.Context, wire.FrameDBID, string, bool) (bool, error) { return false, fs.ErrPermission },
	})
	defer service.Close()

	err := service.CheckDatabase(t.Context(), service.Folders().FolderOf("corpus", "0123456789abcdef"))
	buckettest.WantWords(t, err, wire.CodeUnavailable, "the agent's user")
}
