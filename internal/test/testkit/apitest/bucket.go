package apitest

import (
	"fmt"

	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/raftstore/state"
)

// Bucket registers a ready bucket with a new database, whose files are on this agent's node.
func (a *API) Bucket(id wire.FrameDBID, s *mysqltest.Server) buckettest.Files {
	a.t.Helper()
	return a.BucketWith(id, s, wire.Bodies{Node: "n1"})
}

// BucketWith is like Bucket, for other settings. It chooses the identity.
func (a *API) BucketWith(id wire.FrameDBID, s *mysqltest.Server, bodies wire.Bodies) buckettest.Files {
	a.t.Helper()
	dsn := buckettest.NewDatabase(a.t, s)
	server := buckettest.ServerOf(a.t, dsn)

	bodies.Identity = fmt.Sprintf("%016x", xxh3.HashString(dsn))
	a.Propose(state.CreateStorage{ID: id, Spec: wire.StorageSpec{
		NodeTag: "node-1", External: &wire.ExternalStorage{Address: address(s), Database: server.Database}, Exclusive: true, Bodies: &bodies,
	}})

	row, _ := a.store.View().Persistent(id)
	if err := a.Buckets.PrepareBucket(a.t.Context(), row, server); err != nil {
		a.t.Fatal(err)
	}

	a.Propose(state.AssignOwner{Item: state.Item{Storage: id}, Owner: "n1"})
	if buckettest.IsSQLite(dsn) {
		a.reportReady(id, dsn, "") // the pool follows the status, not the spec
	} else {
		a.SetStorageAddress(id, s)
	}
	return buckettest.FilesOf(a.t, dsn, a.Buckets.Folders().Dir(row))
}

// BucketIn is like Bucket, for bodies in any place. The agent must have the place's Stores.
func (a *API) BucketIn(place buckettest.Place, id wire.FrameDBID, s *mysqltest.Server) buckettest.Raw {
	a.t.Helper()
	return place.Raw(id, a.BucketWith(id, s, place.Spec()))
}
