package memory

import (
	"errors"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/lib/serverid"
	"github.com/framedb/framedb/internal/memory/redisdial"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestConnsLeakNothingWithAWrongPassword(t *testing.T) {
	s := redistest.Start(t)
	conns := NewConns("wrong")
	defer conns.Close()

	s.CheckFailuresLeakNothing(func() error {
		err := conns.At(s.Endpoint).Ping(t.Context()).Err()
		if !redis.HasErrorPrefix(err, "WRONGPASS") {
			t.Fatalf("got the error %v, want WRONGPASS", err)
		}
		return err
	})
}

// A connection that stayed open would hide the member after DNS has learned its new address.
func TestConnsKeepNoConnectionToAnotherClustersServer(t *testing.T) {
	s := redistest.StartMemberOf(t, "beta")
	conns := NewConns(redistest.Password)
	defer conns.Close()
	conns.use("alpha", redisdial.Dialer{})

	s.CheckFailuresLeakNothing(func() error {
		err := conns.At(s.Endpoint).Ping(t.Context()).Err()
		if !errors.Is(err, serverid.ErrForeign) {
			t.Fatalf("got the error %v, want %v", err, serverid.ErrForeign)
		}
		return err
	})
}
