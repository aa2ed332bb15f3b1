package expiry_test

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/expiry"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/storetest"
	"github.com/framedb/framedb/raftstore/state"
)

const week = 7 * 24 * time.Hour

// fixture is the bucket "corpus" on a real database, with an owner that follows the leader's log.
type fixture struct {
	*testing.T
	bucket *buckettest.Bucket
	leader *storetest.Store
	owner  *storetest.Replica
	cfg    expiry.Config

	// now replaces the database's time for the sweep, unless it is zero.
	now time.Time
	// beforeDelete runs after the sweep has listed objects and asked the leader. It may be nil.
	beforeDelete func()
}

func newFixture(t *testing.T, server *mysqltest.Server) *fixture {
	f := &fixture{T: t, bucket: buckettest.New(t, server), leader: storetest.New()}

	spec := wire.StorageSpec{Exclusive: true, Bodies: &wire.Bodies{Node: "n1", Identity: f.bucket.Config.Identity}}
	f.leader.Must(t, state.CreateStorage{ID: "corpus", Spec: spec, Password: "of-the-bucket"})
	f.owner = f.leader.Replicate(t)

	f.cfg = expiry.Config{
		View: f.owner.View, CatchUp: f.owner.CatchUp, FindDeriver: jobs.FindDerivations, Logger: slog.New(slog.DiscardHandler),
		Trusts: func(wire.FrameDBID, time.Time) bool { return true },
		Catalogs: func(_ context.Context, _ wire.FrameDBID, use func(bodies.Catalog) error) error {
			return use(catalog{f.bucket.Catalog, f})
		},
	}
	return f
}

type catalog struct {
	bodies.Catalog
	f *fixture
}

func (c catalog) Now(ctx context.Context) (time.Time, error) {
	if c.f.now.IsZero() {
		return c.Catalog.Now(ctx)
	}
	return c.f.now, nil
}

func (c catalog) Expire(ctx context.Context, due []bodies.Due, confirm func() error) (int, error) {
	if c.f.beforeDelete != nil {
		c.f.beforeDelete()
	}
	return c.Catalog.Expire(ctx, due, confirm)
}

func (f *fixture) check(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) setRule(text string) {
	f.Helper()
	rule, err := expiry.Parse(text)
	f.check(err)

	update := wire.UpdateStorage{Bodies: &wire.UpdateBodies{Expire: wire.ExpiryRules{rule}}}
	f.leader.Must(f, state.UpdateStorage{ID: "corpus", UpdateStorage: update})
}

func (f *fixture) put(keys ...string) {
	f.Helper()
	for _, key := range keys {
		f.putWith(key, "bytes", objects.PutOptions{})
	}
}

func (f *fixture) putWith(key, data string, opts objects.PutOptions) {
	f.Helper()
	_, err := f.bucket.Put(f.Context(), objects.Key(key), strings.NewReader(data), opts)
	f.check(err)
}

// age makes the sweep see all existing objects as at least this old, and all later ones as younger.
func (f *fixture) age(by time.Duration) {
	f.Helper()
	boundary, err := f.bucket.Catalog.Now(f.Context())
	f.check(err)
	f.now = boundary.Add(by)

	testkit.Until(f.T, "puts get a later time", testkit.Holds(func() bool {
		info, err := f.bucket.Put(f.Context(), "probe", strings.NewReader(""), objects.PutOptions{})
		return err == nil && info.Modified.After(boundary)
	}))
	f.check(f.bucket.Delete(f.Context(), "probe", objects.Condition{}))
}

// sweep uses a new Sweeper, for which each walk is due.
func (f *fixture) sweep() error { return expiry.NewSweeper(f.cfg).Sweep(f.Context(), "corpus") }

func (f *fixture) wantKeys(want ...string) {
	f.Helper()
	var got []string
	for from := ""; ; {
		page, err := f.bucket.Catalog.List(f.Context(), "", from, objects.MaxPage)
		f.check(err)
		if len(page) == 0 {
			break
		}

		for _, entry := range page {
			got = append(got, string(entry.Key))
		}
		from = got[len(got)-1] + "\x00"
	}

	if want = slices.Sorted(slices.Values(want)); !slices.Equal(got, want) {
		f.Errorf("got the %d objects %.80q, want the %d objects %.80q", len(got), got[:min(len(got), 40)], len(want), want[:min(len(want), 40)])
	}
}
