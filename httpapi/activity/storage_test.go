package activity

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/framedb/framedb/client/wire"
)

func TestStorageUseIsKnownBehindManyDeadInstances(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var instances []*wire.PersistentInstance
		for i := range 100 {
			instances = append(instances, &wire.PersistentInstance{ID: wire.FrameDBID(fmt.Sprint("dead-", i))})
		}
		instances = append(instances, &wire.PersistentInstance{ID: "live"})

		usage := func(ctx context.Context, id wire.FrameDBID) (int64, error) {
			if id != "live" {
				<-ctx.Done()
			}
			return 7, ctx.Err()
		}

		uses := new(StorageUses).Of(t.Context(), usage, instances)
		if dead, live := uses[0], uses[100]; dead.Unreachable == "" || live.Unreachable != "" || live.Used != 7 {
			t.Errorf("got %+v and %+v, want the first unreachable, and 7 bytes in the last", dead, live)
		}
	})
}
