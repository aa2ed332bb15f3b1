package objecttest

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"
)

// Redis implements Under for Redis.
type Redis struct{ *redis.Client }

func (r Redis) Write(t testing.TB, key string, data []byte) {
	t.Helper()
	if err := r.Set(context.Background(), key, data, 0).Err(); err != nil {
		t.Fatal(err)
	}
}

func (r Redis) Remove(t testing.TB, key string) {
	t.Helper()
	if err := r.Del(context.Background(), key).Err(); err != nil {
		t.Fatal(err)
	}
}

func (r Redis) Read(t testing.TB, key string) []byte {
	t.Helper()
	data, err := r.Get(context.Background(), key).Bytes()
	if err != nil && !errors.Is(err, redis.Nil) {
		t.Fatal(err)
	}
	return data
}

func (r Redis) Damage(t testing.TB, key string) {
	t.Helper()
	ctx := context.Background()
	part := "framedb:part:" + r.HGet(ctx, "framedb:object:"+key, "version").Val() + ":0"
	original, err := r.GetRange(ctx, part, 5<<20, 5<<20).Bytes()
	if err != nil || len(original) != 1 {
		t.Fatalf("%q: %v", original, err)
	}
	if err := r.SetRange(ctx, part, 5<<20, string([]byte{original[0] + 1})).Err(); err != nil {
		t.Fatal(err)
	}
}

func (r Redis) DamageMetadata(t testing.TB, key string) {
	t.Helper()
	if err := r.HSet(context.Background(), "framedb:object:"+key, "parts", "many").Err(); err != nil {
		t.Fatal(err)
	}
}

func (r Redis) Hidden(t testing.TB) int {
	t.Helper()
	ctx := context.Background()
	hidden := 0
	versions := map[string]bool{}
	metas, err := r.Keys(ctx, "framedb:object:*").Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range metas {
		versions[r.HGet(ctx, m, "version").Val()] = true
	}
	parts, err := r.Keys(ctx, "framedb:part:*").Result()
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range parts {
		if v, _, _ := strings.Cut(strings.TrimPrefix(p, "framedb:part:"), ":"); !versions[v] {
			hidden++
		}
	}
	return hidden
}
