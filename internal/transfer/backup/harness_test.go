package backup_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
	"github.com/framedb/framedb/internal/transfer/backup"
)

const (
	bucket = "backups"
	source = wire.FrameDBID("alpha-redis-node-0")
)

// startS3 starts a server with an empty bucket.
func startS3(t testing.TB) *s3test.Server {
	t.Helper()
	s := s3test.Start(t)
	s.MakeBucket(bucket)
	return s
}

func target(s *s3test.Server) backup.Target {
	return backup.Target{
		Name: "test", Endpoint: s.Endpoint, Bucket: bucket, Prefix: "framedb/here", Insecure: true,
		AccessKeyFile: s.AccessKeyFile, SecretKeyFile: s.SecretKeyFile,
	}
}

func open(t testing.TB, target backup.Target) *backup.Repository {
	t.Helper()
	repo, err := backup.New(target, backup.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(repo.Close)
	repo.LimitLag(0)
	return repo
}

// fixedMaster is a master that never changes.
type fixedMaster struct{ *redis.Client }

func (f fixedMaster) Redis(context.Context) (*redis.Client, error) { return f.Client, nil }

func redisAt(rdb *redis.Client) *objects.Store {
	return objects.New(redisstore.New(redisstore.Config{Master: fixedMaster{rdb}}))
}

// newRedis returns an empty store in Redis.
func newRedis(t testing.TB) (*objects.Store, *redis.Client) {
	t.Helper()
	rdb := redistest.Start(t).Client()
	return redisAt(rdb), rdb
}

// newSQL returns an empty store in MariaDB.
func newSQL(t testing.TB) *objects.Store {
	t.Helper()
	s := mysqltest.Start(t, "--innodb-flush-log-at-trx-commit=0", "--innodb-doublewrite=0")
	return sqlAt(t, s.Database())
}

func sqlAt(t testing.TB, dsn string) *objects.Store {
	t.Helper()
	c, err := sqlstore.Connector(dsn)
	if err != nil {
		t.Fatal(err)
	}
	b, err := sqlstore.Open(t.Context(), sqlstore.Config{Connector: c})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { b.Close() })
	return objects.New(b)
}

// content returns n pseudo-random bytes determined by name and n.
func content(name string, n int64) []byte { return testkit.Noise(fmt.Sprint(name, n), n) }

func put(t testing.TB, store *objects.Store, key objects.Key, data []byte, opts objects.PutOptions) {
	t.Helper()
	if _, err := store.Put(t.Context(), key, bytes.NewReader(data), opts); err != nil {
		t.Fatalf("put %q: %v", key, err)
	}
}

// expect checks the content of an object.
func expect(t testing.TB, store *objects.Store, key objects.Key, want []byte) objects.Info {
	t.Helper()
	got, info, err := store.ReadAll(t.Context(), key, 1<<30)
	if err != nil || !bytes.Equal(got, want) {
		t.Errorf("%q has %d bytes, %v; want %d", key, len(got), err, len(want))
	}
	return info
}

func absent(t testing.TB, store *objects.Store, key objects.Key) {
	t.Helper()
	if found, err := store.Exists(t.Context(), key); found || err != nil {
		t.Errorf("%q: found %v, %v", key, found, err)
	}
}

func mustBackUp(t testing.TB, repo *backup.Repository, store *objects.Store, name backup.Name) backup.Report {
	t.Helper()
	report, err := repo.Backup(t.Context(), source, store, backup.Options{Name: name})
	if err != nil {
		t.Fatalf("backup %q: %v", name, err)
	}
	return report
}

func restore(t testing.TB, repo *backup.Repository, name backup.Name, to *objects.Store, opts backup.RestoreOptions) backup.Restored {
	t.Helper()
	restored, err := repo.Restore(t.Context(), source, name, to, opts)
	if err != nil {
		t.Fatalf("restore %q: %v", name, err)
	}
	return restored
}

func verify(t testing.TB, repo *backup.Repository, name backup.Name) {
	t.Helper()
	v, err := repo.Verify(t.Context(), source, name, backup.VerifyOptions{})
	if err != nil {
		t.Errorf("verify %q: %v", name, err)
	}
	if s, err := repo.Stat(t.Context(), source, name); err != nil || v.Objects != s.Objects || v.Bytes != s.Bytes {
		t.Errorf("verify %q: %+v of %+v, %v", name, v, s, err)
	}
}

func names(t testing.TB, repo *backup.Repository) []backup.Name {
	t.Helper()
	all, err := repo.List(t.Context(), source)
	if err != nil {
		t.Fatal(err)
	}
	var out []backup.Name
	for _, s := range all {
		out = append(out, s.Name)
	}
	return out
}

func wantCode(t testing.TB, desc string, err error, code wire.Code, field string) {
	t.Helper()
	var e *wire.Error
	if !errors.As(err, &e) || wire.CodeOf(err) != code || wire.AsError(err).Field != field {
		t.Errorf("%s: %v (%s, field %q); want %s, field %q", desc, err, wire.CodeOf(err), errorField(err), code, field)
	}
}

func errorField(err error) string {
	if err == nil {
		return ""
	}
	return wire.AsError(err).Field
}

// flip changes one byte of an object in S3.
func flip(s3 *s3test.Server, key string, at int) {
	data := s3.Read(bucket, key)
	data[at] ^= 1
	s3.Write(bucket, key, data)
}

// progressRecorder records progress callbacks and checks that they never overlap.
type progressRecorder struct {
	mu   sync.Mutex
	last backup.Progress
	hook func(backup.Progress)
}

func (p *progressRecorder) report(now backup.Progress) {
	if !p.mu.TryLock() {
		panic("two calls at one time")
	}
	defer p.mu.Unlock()
	p.last = now
	if p.hook != nil {
		p.hook(now)
	}
}
