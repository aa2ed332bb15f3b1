package redisstore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// A reader gets its whole version even if the object is replaced. Without readers, the old
// version is freed.
func TestReaderKeepsReplacedVersion(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rdb := redistest.Start(t).Client()
	store := storeAt(t, rdb, redisstore.Config{PartSize: partSize})
	put := func(data []byte) {
		t.Helper()
		if _, err := store.Put(t.Context(), "o", bytes.NewReader(data), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	remove := func() {
		t.Helper()
		if err := store.Delete(t.Context(), "o", objects.Condition{}); err != nil {
			t.Fatal(err)
		}
	}
	for desc, change := range map[string]func(){
		"a small one":     func() { put([]byte("x")) },
		"one in parts":    func() { put(random(partSize + 1)) },
		"many, then none": func() { put(random(5 << 20)); put([]byte("x")); put(random(6 << 20)); remove() },
		"none":            remove,
	} {
		for _, n := range []int64{redisstore.BlockSize + 1, partSize, partSize + 1} {
			data := random(n)
			put(data)
			r, err := store.Get(t.Context(), "o", objects.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			got := make([]byte, n)
			if _, err := io.ReadFull(r, got[:1]); err != nil {
				t.Fatal(err)
			}
			change()
			if m, err := io.ReadFull(r, got[1:]); err != nil || !bytes.Equal(got, data) {
				t.Errorf("%d bytes, replaced by %s: after %d bytes %v", n, desc, m+1, err)
			}
			r.Close()
			expectExpiry(t, rdb)
		}
	}
	before := len(rdb.Keys(t.Context(), "framedb:part:*").Val())
	put(random(6 << 20))
	put([]byte("x"))
	if after := len(rdb.Keys(t.Context(), "framedb:part:*").Val()); after != before {
		t.Errorf("an object that nobody reads stays when it is replaced")
	}
}

// A lean reader needs several reads even for a range within one block.
func TestLeanReaderKeepsReplacedVersion(t *testing.T) {
	t.Parallel()
	store, data := storeAt(t, redistest.Start(t).Client(), redisstore.Config{}), random(7<<20)
	for _, part := range []*objects.Range{nil, {Offset: 0, Length: 1 << 20}} {
		if _, err := store.Put(t.Context(), "o", bytes.NewReader(data), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		r, err := store.Get(t.Context(), "o", objects.GetOptions{Range: part, Lean: true})
		if err != nil {
			t.Fatal(err)
		}
		if err := store.Delete(t.Context(), "o", objects.Condition{}); err != nil {
			t.Fatal(err)
		}
		_, length := r.Section()
		if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data[:length]) {
			t.Errorf("got %d of %d bytes: %v", len(got), length, err)
		}
		r.Close()
	}
}

// expectExpiry fails the test if replaced data has no expiry.
func expectExpiry(t *testing.T, rdb *redis.Client) {
	t.Helper()
	version := rdb.HGet(t.Context(), "framedb:object:o", "version").Val()
	for _, key := range rdb.Keys(t.Context(), "framedb:*").Val() {
		visible := key == "framedb:object:o" || key == "framedb:index" || version != "" && strings.HasPrefix(key, "framedb:part:"+version)
		if ttl := rdb.PTTL(t.Context(), key).Val(); !visible && ttl == -1 {
			t.Errorf("%s never expires", key)
		}
	}
}

// TestSlowReaderKeepsReplacedObject reads more slowly than replaced objects expire.
func TestSlowReaderKeepsReplacedObject(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	rdb := redistest.Start(t).Client()
	const grace = 8 * time.Second
	store := storeAt(t, rdb, redisstore.Config{PartSize: 3 * redisstore.BlockSize, ReadGrace: grace})
	for _, n := range []int64{10 << 20, 15 << 20} { // of one key, and in parts
		data := random(n)
		if _, err := store.Put(t.Context(), "o", bytes.NewReader(data), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		r, err := store.Get(t.Context(), "o", objects.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		version := rdb.HGet(t.Context(), "framedb:object:o", "version").Val()
		if _, err := store.Put(t.Context(), "o", strings.NewReader("x"), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
		last := fmt.Sprint("framedb:part:", version, ":", (n-1)/(3*redisstore.BlockSize))
		got := make([]byte, n)
		for at := int64(0); at < n; at += redisstore.BlockSize {
			if _, err := io.ReadFull(r, got[at:min(n, at+redisstore.BlockSize)]); err != nil {
				t.Fatalf("after %d bytes: %v", at, err)
			}
			testkit.Until(t, "some time passes", func() error {
				return errIf(rdb.PTTL(t.Context(), last).Val() > grace*5/8)
			})
		}
		if !bytes.Equal(got, data) {
			t.Error("it read something else")
		}
		r.Close()
	}
}

func errIf(bad bool) error {
	if bad {
		return errors.New("not yet")
	}
	return nil
}

// TestReaderKeepsObjectDeletedFromFullRedis: a full Redis still deletes, and its readers
// read on.
func TestReaderKeepsObjectDeletedFromFullRedis(t *testing.T) {
	t.Parallel()
	rdb := redistest.Start(t, "--maxmemory", "40mb").Client()
	store := storeAt(t, rdb, redisstore.Config{})
	data := random(9 << 20)
	if _, err := store.Put(t.Context(), "o", bytes.NewReader(data), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	if err := rdb.ConfigSet(t.Context(), "maxmemory", "1mb").Err(); err != nil {
		t.Fatal(err)
	}
	if _, err := store.Put(t.Context(), "p", strings.NewReader("x"), objects.PutOptions{}); !errors.Is(err, wire.ErrOverloaded) {
		t.Fatalf("it is not full: %v", err)
	}
	r, err := store.Get(t.Context(), "o", objects.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer r.Close()
	if err := store.Delete(t.Context(), "o", objects.Condition{}); err != nil {
		t.Fatal(err)
	}
	if got, err := io.ReadAll(r); err != nil || !bytes.Equal(got, data) {
		t.Errorf("%d bytes, %v", len(got), err)
	}
}

// A listing looks for small objects first and for large ones afterwards.
func TestListIncludesShrinkingObject(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t)
	writer := storeAt(t, server.Client(), redisstore.Config{PartSize: partSize})
	put := func(n int64) {
		if _, err := writer.Put(t.Context(), "o", bytes.NewReader(random(n)), objects.PutOptions{}); err != nil {
			t.Fatal(err)
		}
	}
	put(partSize + 1)
	rdb, scans := server.Client(), 0
	lister := redisstore.New(redisstore.Config{PartSize: partSize, Master: masterFunc(func() *redis.Client {
		if scans++; scans == 2 {
			put(2)
			put(1)
		}
		return rdb
	})})
	for _, when := range []string{"while it shrinks", "afterwards"} {
		page, err := lister.List(t.Context(), objects.ListOptions{Limit: 10})
		if err != nil || len(page.Objects) != 1 || page.Objects[0].Size != 1 {
			t.Errorf("%s: %+v, %v", when, page.Objects, err)
		}
	}
}

// A download that begins at a master that was just demoted holds its version at
// the new master.
func TestReaderKeepsVersionAcrossHandover(t *testing.T) {
	t.Parallel()
	rdb, demoted := redistest.Start(t).Client(), redistest.Start(t).Client()
	host, port, _ := strings.Cut(proctest.Unreachable(t), ":")
	if err := demoted.Do(t.Context(), "REPLICAOF", host, port).Err(); err != nil {
		t.Fatal(err)
	}
	writer := storeAt(t, rdb, redisstore.Config{})
	if _, err := writer.Put(t.Context(), "o", bytes.NewReader(random(redisstore.BlockSize+1)), objects.PutOptions{}); err != nil {
		t.Fatal(err)
	}
	calls := 0
	reader := redisstore.New(redisstore.Config{Master: masterFunc(func() *redis.Client {
		if calls++; calls == 2 { // the call that holds the version
			return demoted
		}
		return rdb
	})})
	o, err := reader.Open(t.Context(), "o", objects.GetOptions{})
	if err != nil {
		t.Fatal(err)
	}
	defer o.Close()
	if err := writer.Delete(t.Context(), "o", objects.Condition{}); err != nil {
		t.Fatal(err)
	}
	for block := range 2 {
		if _, err := o.Next(t.Context()); err != nil {
			t.Errorf("block %d: %v", block, err)
		}
	}
}

type masterFunc func() *redis.Client

func (f masterFunc) Redis(context.Context) (*redis.Client, error) { return f(), nil }
