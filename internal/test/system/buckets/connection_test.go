package buckets

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const upgrades = `framedb_http_requests_total{method="GET",route="/v1/framedbs/:framedb_id/connection",status="101"}`

// versionOf returns a row, a small file or a large file. It begins with its number.
func versionOf(key objects.Key, n uint64) []byte {
	size := []int{2000, 200_000, 1_300_000}[n%3]
	return append(binary.BigEndian.AppendUint64(nil, n), testkit.Noise(fmt.Sprint(key, n), size)...)
}

// owner is the only writer of one key. It reads each version back.
type owner struct {
	store  *objects.Store
	key    objects.Key
	rounds atomic.Int64 // that have succeeded
	// mayBeLate allows a put of unknown outcome to take effect once, after a later put.
	mayBeLate bool
}

// work returns the first wrong answer. An error that leaves the outcome open is not wrong.
func (o *owner) work(ctx context.Context, stop *atomic.Bool) error {
	open := map[uint64]bool{}
	for n := uint64(0); !stop.Load(); n++ {
		_, err := o.store.Put(ctx, o.key, bytes.NewReader(versionOf(o.key, n)), objects.PutOptions{})
		switch {
		case err == nil:
			if !o.mayBeLate {
				clear(open)
			}
		case errors.Is(err, wire.ErrOutcomeUnknown):
			open[n] = true
			continue
		case errors.Is(err, wire.ErrUnavailable):
			continue
		default:
			return fmt.Errorf("put %d of %s: %w", n, o.key, err)
		}

		data, _, err := o.store.ReadAll(ctx, o.key, 2<<20)
		if err != nil {
			return fmt.Errorf("get %d of %s: %w", n, o.key, err)
		}

		got := binary.BigEndian.Uint64(data)
		if (got != n && !open[got]) || !bytes.Equal(data, versionOf(o.key, got)) {
			return fmt.Errorf("%s: got %d bytes that begin like version %d, want version %d or one of %v", o.key, len(data), got, n, open)
		}
		delete(open, got)
		o.rounds.Add(1)
	}
	return nil
}

// runOwners lets 16 owners work during each fault, and after it.
func runOwners(t *testing.T, store *objects.Store, mayBeLate bool, faults ...func()) {
	var stop atomic.Bool
	var work sync.WaitGroup
	defer work.Wait()
	defer stop.Store(true)

	owners := make([]*owner, 16)
	for i := range owners {
		owners[i] = &owner{store: store, key: objects.Key(fmt.Sprint("owner-", i)), mayBeLate: mayBeLate}
		work.Go(func() {
			if err := owners[i].work(t.Context(), &stop); err != nil {
				t.Error(err)
			}
		})
	}

	awaitRounds := func() {
		for _, o := range owners {
			want := o.rounds.Load() + 3
			testkit.Until(t, string(o.key)+" goes on", testkit.Holds(func() bool { return t.Failed() || o.rounds.Load() >= want }))
		}
	}

	awaitRounds()
	for _, fault := range faults {
		fault()
		awaitRounds()
	}
}

func TestLocalConnectionSurvivesRestartsAndKills(t *testing.T) {
	t.Parallel()
	a := startWithCorpus(t)
	store, err := a.Client().Objects(t.Context(), "corpus")
	agenttest.Must(t, err)

	restart := func() {
		a.MustStop()
		a.StartReady()
	}
	kill := func() {
		a.Kill()
		a.StartReady()
	}
	runOwners(t, store, false, restart, kill, kill)

	// The client has returned to the connection.
	testkit.Until(t, "an upgrade", testkit.Holds(func() bool {
		store.ReadAll(t.Context(), "owner-0", 2<<20)
		return a.Metric(upgrades) != ""
	}))
}

func TestLocalConnectionLeavesAFrozenAgent(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3)
	d.StartReady()
	local, other := d.Agents[0], d.Agents[1]
	other.Framedb("bucket create corpus --node n2", 0)

	cfg := agenttest.Config(local)
	cfg.Addrs = append(cfg.Addrs, "http://"+other.Addr())
	api, err := client.New(cfg)
	agenttest.Must(t, err)
	defer api.Close()

	store, err := api.Objects(t.Context(), "corpus")
	agenttest.Must(t, err)

	// A put that the frozen agent has forwarded may still wait for a lock at the other agent.
	const mayBeLate = true
	defer local.Signal(syscall.SIGCONT)
	runOwners(t, store, mayBeLate, func() { agenttest.Must(t, local.Signal(syscall.SIGSTOP)) })
}
