package apitest

import (
	"fmt"

	"github.com/go-sql-driver/mysql"
	"github.com/zeebo/xxh3"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/sqlstore"
	"github.com/framedb/framedb/internal/testkit/buckettest"
	"github.com/framedb/framedb/internal/testkit/mysqltest"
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
	dsn := s.Database()
	cfg, err := mysql.ParseDSN(dsn)
	if err != nil {
		a.t.Fatal(err)
	}

	bodies.Identity = fmt.Sprintf("%016x", xxh3.HashString(dsn))
	a.Propose(state.CreateStorage{ID: id, Spec: wire.StorageSpec{
		NodeTag: "node-1", External: &wire.ExternalStorage{Address: address(s), Database: cfg.DBName}, Exclusive: true, Bodies: &bodies,
	}})

	row, _ := a.store.View().Persistent(id)
	server := sqlstore.Server{Socket: s.Socket, User: cfg.User, Database: cfg.DBName}
	if err := a.Buckets.PrepareBucket(a.t.Context(), row, server); err != nil {
		a.t.Fatal(err)
	}

	a.Propose(state.AssignOwner{Item: state.Item{Storage: id}, Owner: "n1"})
	a.SetStorageAddress(id, s)
	return buckettest.FilesOf(a.t, dsn, a.Buckets.Dir(row))
}

// BucketIn is like Bucket, for bodies in any place. The agent must have the place's Stores.
func (a *API) BucketIn(place buckettest.Place, id wire.FrameDBID, s *mysqltest.Server) buckettest.Raw {
	a.t.Helper()
	return place.Raw(id, a.BucketWith(id, s, place.Spec()))
}
