package process_test

import (
	"net"
	"strconv"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/process"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// The database is outside a folder, as that of an older bucket, and so would keep its port.
func TestBucketDatabaseMovesToLoopbackAndBack(t *testing.T) {
	testkit.Slow(t)
	outer, isAlone := proctest.Loopback(), false
	fx := newFixture(t, func(cfg *process.Config) {
		cfg.Host, cfg.LoopbackBuckets = outer, func() bool { return isAlone }
	})

	bucket := storageSpec()
	bucket.Bodies, bucket.Exclusive = &wire.Bodies{Node: "node-1", Identity: "0123456789abcdef"}, true
	before := fx.applyStorage(disk, bucket, secret("first"))
	fx.put(login(before, "first"), "key", "value")

	// If this fails, another test has the port, which serves as well.
	if other, err := net.Listen("tcp", net.JoinHostPort("127.0.0.1", strconv.Itoa(before.Port))); err == nil {
		defer other.Close()
	}

	isAlone = true
	if seen := fx.applyStorage(disk, bucket, secret("first")); seen.Host != "127.0.0.1" {
		t.Errorf("got the host %s, want loopback", seen.Host)
	}

	isAlone = false
	if !fx.observeStorage(disk).NeedsApply {
		t.Error("got no wish for an apply, want one for a database that other nodes cannot reach")
	}
	after := fx.applyStorage(disk, bucket, secret("first"))
	if after.Host != outer {
		t.Errorf("got the host %s, want %s", after.Host, outer)
	}
	fx.expect(login(after, "first"), "key", "value")
}
