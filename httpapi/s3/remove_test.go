package s3_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

func TestDeleteBucketKeepsAllButAnEmptyBucket(t *testing.T) {
	t.Parallel()
	e, database := &endpoint{api: apitest.Start(t)}, mysqltest.Start(t)
	u := e.user(t, "full", "dir")

	e.api.Bucket("full", database)
	u.expect("200", "PUT", "a", "")
	e.api.Bucket("linked", database)
	e.api.Link("linked", "photos/", t.TempDir())
	e.api.BucketWith("video-n1", database, wire.Bodies{Node: "n1", Set: "video"})
	e.api.Persistent("plain", database)
	e.api.Propose(state.CreateClusters{Names: []wire.ClusterName{"hot"}, Spec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}})

	for name, want := range map[string]string{
		"full": "BucketNotEmpty", "linked": "BucketNotEmpty", "video-n1": "InvalidRequest",
		"plain": "NotImplemented", "hot": "NotImplemented", "nowhere": "NoSuchBucket", "full?policy": "NotImplemented",
	} {
		u.expect(want, "DELETE", "/"+name, "")
	}

	all, err := e.api.Client().PersistentInstances(t.Context())
	check(t, err)
	for _, p := range all {
		if p.Status.Phase == wire.PhaseRemoving {
			t.Errorf("%s is being removed", p.ID)
		}
	}
}
