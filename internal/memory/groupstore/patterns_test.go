package groupstore_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	mathrand "math/rand/v2"
	"path"
	"slices"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

// TestPatternsMatchAlikeInRedis compares patterns.lua with path.Match on random patterns.
func TestPatternsMatchAlikeInRedis(t *testing.T) {
	t.Parallel()
	sources := []wire.SourceID{"a", "a-b", "a.b", "a:b@1", "aab", "ab", "aba", "b_1"}
	parts := []string{"*", "*", "*", "?", "a", "a", "b", "1", "-", ".", "%", "^", "$", "+", "(", "]", "é", "\x00", "[ab]", "[^a]", "[.-a]", "[%-b]", "[\x00-a]", "[a-é]", "[*?]", "[[a]"}
	random := mathrand.New(mathrand.NewPCG(1, 0))
	_, store := single(t)
	for _, s := range sources { // each group begins with the history
		write(t, store, s, 1)
	}
	for n := range 300 {
		pattern := ""
		for range 1 + random.IntN(4) {
			pattern += parts[random.IntN(len(parts))]
		}
		c := groupstore.Consumer{Group: wire.GroupName(fmt.Sprint("g", n)), ID: rand.Text()}
		info, _ := json.Marshal(map[string][]string{"sources": {pattern}})
		_, err := store.JoinGroup(t.Context(), groupstore.Join{Consumer: c, KeepLast: 1, Spread: true, For: time.Hour, Last: 1, Info: info, Sources: sources})
		must(t, err)
		delivered, err := store.Deliver(t.Context(), c, groupstore.Demand{Frames: len(sources), Most: len(sources)})
		must(t, err)
		for _, s := range sources {
			want, _ := path.Match(pattern, string(s))
			if got := slices.ContainsFunc(delivered.List, func(d groupstore.Delivery) bool { return d.Frame.Source() == s }); got != want {
				t.Errorf("%q matches %s: got %v, want %v", pattern, s, got, want)
			}
		}
	}
}
