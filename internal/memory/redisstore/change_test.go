package redisstore

import (
	"testing"
	"time"

	"github.com/redis/go-redis/v9"
)

func TestChangeGetsTheTimeoutForEachBlock(t *testing.T) {
	t.Parallel()
	const unlimited = -1

	for _, c := range []struct {
		size        int
		given, want time.Duration
	}{{BlockSize, time.Second, time.Second}, {BlockSize + 1, time.Second, 2 * time.Second}, {BlockSize + 1, unlimited, 0}} {
		rdb := redis.NewClient(&redis.Options{ReadTimeout: time.Second, WriteTimeout: c.given}) // never dials
		defer rdb.Close()

		put := change{value: make([]byte, c.size)}
		if got := put.withTimeToSend(rdb).Options().WriteTimeout; got != c.want {
			t.Errorf("%d bytes: got %v, want %v", c.size, got, c.want)
		}
	}
}
