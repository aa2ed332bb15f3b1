package integration

import (
	"bytes"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

// defaultWrites returns each kind of write of the Go client, with no option but its timeout.
func (m *mirrored) defaultWrites() map[string]func(wait time.Duration) error {
	ctx := m.t.Context()
	db, err := client.Open(ctx, client.Config{Addrs: []string{"unix://" + m.Socket}})
	m.must(err)
	m.t.Cleanup(func() { db.Close() })
	cluster, _, err := db.Cluster(ctx, "cam")
	m.must(err)

	writes := map[string]func(time.Duration) error{
		"pairs": func(wait time.Duration) error {
			return cluster.Put(ctx, []frames.Pair{{Key: "output", Value: []byte("x")}}, frames.PutOptions{ReplicaTimeout: wait})
		},
		"frame": func(wait time.Duration) error {
			_, err := db.PutFrame(ctx, wire.NewFrameKey("cam", 0, 0, 1), map[string][]byte{"8x8": {1}}, frames.PutOptions{ReplicaTimeout: wait})
			return err
		},
		"frame once": func(wait time.Duration) error {
			f := ingest.Frame{Key: wire.NewFrameKey("cam", 0, 0, 2), Sizes: []ingest.Size{{Name: "8x8", Data: []byte{1}}}}
			_, err := db.StoreOnce(ctx, "cam", []ingest.Frame{f}, frames.PutOptions{ReplicaTimeout: wait})
			return err
		},
	}

	for way, store := range map[string]*objects.Store{"direct": objectsOf(m.t, m.Client(), "mem"), "REST": throughAgent(m.Client(), "mem")} {
		for name, size := range map[string]int{"small": 4, "large": 100 << 10} {
			writes[name+" put, "+way] = func(wait time.Duration) error {
				_, err := store.Put(ctx, objects.Key(name), bytes.NewReader(make([]byte, size)), objects.PutOptions{ReplicaTimeout: wait})
				return err
			}
		}
		writes["delete, "+way] = func(wait time.Duration) error {
			m.must(m.master.Set(ctx, "obsolete", "x", 0).Err())
			return store.DeleteWith(ctx, "obsolete", objects.DeleteOptions{ReplicaTimeout: wait})
		}
	}
	return writes
}

func TestDefaultWritesWaitForHalfOfTheMembers(t *testing.T) {
	t.Parallel()
	m := newMirroredOf(t, 3)
	writes := m.defaultWrites()

	m.must(m.cluster.Servers[2].Client().Do(t.Context(), "CLIENT", "PAUSE", 600_000, "WRITE").Err())
	for name, write := range writes {
		if err := write(0); err != nil {
			t.Errorf("%s: got %v with one of two replicas, want success", name, err)
		}
	}

	resume := m.stall()
	for name, write := range writes {
		t.Run(name, func(t *testing.T) { wantUnconfirmed(t, write(briefWait), "0 of 1 replicas") })
	}
	if got := m.putFrameByREST("?wait=20ms"); !strings.Contains(got, `"field":"replicas"`) {
		t.Errorf("got %s for a frame through the agent, want an unconfirmed write", got)
	}
	if got := m.putFrameByREST("?ack=master"); !strings.Contains(got, `"keys"`) {
		t.Errorf("got %s for a frame with ack=master, want it stored", got)
	}

	// A replica that is gone still counts.
	resume()
	m.cluster.Servers[1].Kill()
	m.cluster.Servers[2].Kill()
	for name, write := range writes {
		t.Run(name+", alone", func(t *testing.T) { wantUnconfirmed(t, write(briefWait), "0 of 1 replicas") })
	}
}

func (m *mirrored) putFrameByREST(query string) string {
	req, err := http.NewRequest(http.MethodPut, "http://agent/v1/frames/cam/cam%3F0%3F0__3/8x8"+query, strings.NewReader("x"))
	m.must(err)
	req.Header.Set("Content-Type", "application/octet-stream")

	res, err := m.Client().Transport().RoundTrip(req)
	m.must(err)
	defer res.Body.Close()
	body, _ := io.ReadAll(res.Body)
	return string(body)
}

func TestDefaultWritesOfTwoMembersWaitWhileTheReplicaIsOnline(t *testing.T) {
	t.Parallel()
	m := newMirrored(t)
	writes := m.defaultWrites()

	for name, write := range writes {
		_, err := objectsOf(t, m.Client(), "mem").Put(t.Context(), "heard", strings.NewReader("x"), objects.PutOptions{Replicas: 1})
		m.must(err)

		resume := m.stall()
		t.Run(name, func(t *testing.T) { wantUnconfirmed(t, write(briefWait), "0 of 1 replicas") })
		resume()
	}

	m.cluster.Servers[1].Kill()
	testkit.Until(t, "the master misses its replica", testkit.Holds(func() bool {
		return strings.Contains(m.master.Info(t.Context(), "replication").Val(), "connected_slaves:0")
	}))
	for name, write := range writes {
		if err := write(briefWait); err != nil {
			t.Errorf("%s: got %v without the replica, want success", name, err)
		}
	}
}
