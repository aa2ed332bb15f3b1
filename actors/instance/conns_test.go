package instance

import (
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/testkit/redistest"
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
