package httpapi_test

import (
	"fmt"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

// A bucket changes its layout at 128 KiB, so the suite's large objects can be small.
func TestRESTPassesStoreSuiteOnABucket(t *testing.T) {
	testkit.Slow(t)
	database := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	for name, place := range buckettest.Places(t) {
		t.Run(name, func(t *testing.T) {
			apitest.EachWay(t, func(t *testing.T, way apitest.Way) { testStoreSuiteOnABucket(t, database, place, way) })
		})
	}
}

func testStoreSuiteOnABucket(t *testing.T, database *mysqltest.Server, place buckettest.Place, way apitest.Way) {
	var direct func(wire.FrameDBID) *objects.Store
	agent := apitest.StartWithStores(t, place.Stores, func(cfg *httpapi.Config) { direct = cfg.Objects.Store })

	var n atomic.Int64
	objecttest.Run(t, objecttest.Backend{
		Open: func(t testing.TB) (*objects.Store, objecttest.RawAccess) {
			id := wire.FrameDBID(fmt.Sprintf("%s-%d", way, n.Add(1))) // both ways share the store
			raw := agent.BucketIn(place, id, database)
			return objects.New(swept{way.To(t, agent.Socket, nil).Backend(id), direct(id)}), raw
		},
		Exclusive: true, InHeap: place.IsStore(), Limits: []int64{bodies.MaxInline}, Largest: 1<<20 + 7,
	})
}
