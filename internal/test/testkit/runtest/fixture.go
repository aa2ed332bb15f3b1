package runtest

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/clusterpool"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Fixture is a source with groups that belongs to one test.
type Fixture struct {
	*Agent
	T      *testing.T
	Source wire.SourceID
}

// Fixture maps a source to c1. Its name is the last part of the test's name, in lower case.
func (a *Agent) Fixture(t *testing.T) *Fixture {
	t.Helper()
	fx := &Fixture{a, t, wire.SourceID(strings.ToLower(filepath.Base(t.Name())))}
	fx.mapTo("c1")
	return fx
}

// RunAll runs the cases as parallel subtests, each with a fixture of its own.
func (a *Agent) RunAll(t *testing.T, cases map[string]func(*Fixture)) {
	for name, test := range cases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(a.Fixture(t))
		})
	}
}

// Sibling returns a fixture for a further source.
func (fx *Fixture) Sibling(suffix string, cluster wire.ClusterName) *Fixture {
	fx.T.Helper()
	other := *fx
	other.Source += wire.SourceID("-" + suffix)
	other.mapTo(cluster)
	return &other
}

func (fx *Fixture) mapTo(cluster wire.ClusterName) {
	fx.T.Helper()
	mapping := wire.CreateMapping{NodeTag: "node-1", Cluster: cluster, Metadata: []byte(`{"groups":true,"ref_count":1}`)}
	_, err := fx.DB.Client().CreateMapping(fx.T.Context(), fx.Source, mapping)
	fx.Must(err)
}

// Must fails the test if there is an error.
func (fx *Fixture) Must(err error) {
	fx.T.Helper()
	if err != nil {
		fx.T.Fatal(err)
	}
}

// ExpectError checks an error's kind and words.
func (fx *Fixture) ExpectError(err, kind error, words ...string) {
	fx.T.Helper()
	if !errors.Is(err, kind) || ContainsAll(err.Error(), words...) != nil {
		fx.T.Fatalf("got %v, want %v with %q", err, kind, words)
	}
}

// ContainsAll returns an error that names the first word that a text lacks.
func ContainsAll(text string, words ...string) error {
	for _, word := range words {
		if !strings.Contains(text, word) {
			return fmt.Errorf("%q is missing in:\n%s", word, text)
		}
	}
	return nil
}

// Cluster returns the client of the source's cluster.
func (fx *Fixture) Cluster() *frames.Cluster {
	c, _, err := fx.DB.Cluster(fx.T.Context(), fx.Source)
	fx.Must(err)
	return c
}

// Redis returns a client of that cluster's master.
func (fx *Fixture) Redis() *redis.Client {
	rdb, err := fx.Cluster().Redis(fx.T.Context())
	fx.Must(err)
	return rdb
}

// AwaitWaiting waits until a group's queue has n frames.
func (fx *Fixture) AwaitWaiting(group string, n int64) {
	fx.T.Helper()
	testkit.Until(fx.T, fmt.Sprint(n, " frames wait"), testkit.Holds(func() bool {
		return fx.Redis().LLen(fx.T.Context(), groupstore.WaitingKey(fx.Group(group), fx.Source)).Val() == n
	}))
}

// AwaitRun waits until the source has a run.
func (fx *Fixture) AwaitRun() {
	fx.T.Helper()
	testkit.Until(fx.T, "the source has a run", testkit.Holds(func() bool {
		has, _ := clusterpool.Groups(fx.Cluster()).HasRun(fx.T.Context(), fx.Source)
		return has
	}))
}

// Age sets a time in the state of the run back to 1970, once the run has it.
func (fx *Fixture) Age(field string) {
	fx.T.Helper()
	testkit.Until(fx.T, "the run has "+field, testkit.Holds(func() bool { return fx.TryAge(field) }))
}

// TryAge is like Age, but does not wait. It reports whether the run had that time. A run that is over has none.
func (fx *Fixture) TryAge(field string) bool {
	const script = `local text, n = (redis.call('HGET', KEYS[1], ARGV[1]) or ''):gsub('"' .. ARGV[2] .. '":%d+', '"' .. ARGV[2] .. '":1')
		if n > 0 then redis.call('HSET', KEYS[1], ARGV[1], text) end return n`
	return fx.Redis().Eval(fx.T.Context(), script, []string{"framedb:runs"}, string(fx.Source), field).Val() == int64(1)
}
