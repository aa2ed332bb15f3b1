package frames

import (
	"bytes"
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestIngestionFillsSharedMemory(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t, "FRAMEDB_SHARED_MEMORY_BYTES=67108864")
	p.Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false}`)
	p.Change(http.MethodPost, "/v1/sources/cam-1/mappings", `{"node_tag": "node-1", "metadata": {"groups": true}}`)
	p.Change(http.MethodPost, "/v1/sources/near/mappings", `{"node_tag": "node-1", "metadata": {"groups": true, "local_source": true}}`)
	db, err := client.Open(t.Context(), client.Config{Addrs: []string{p.SocketAddr()}})
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	consumer, err := db.Consume(t.Context(), client.Consume{Sources: []string{"cam-1", "near"}, Group: "g", KeepLast: 10})
	if err != nil {
		t.Fatal(err)
	}
	defer consumer.Close()

	sender, n := p.Client(), 0
	next := func(size int) ingest.Frame {
		n++
		return ingest.Frame{ID: wire.RequestID(fmt.Sprint("frame-", n)), Sizes: []ingest.Size{{Name: "8x8", Data: bytes.Repeat(fmt.Appendf(nil, "%8d", n), size/8)}}}
	}
	send := func(source wire.SourceID, level ingest.Promise, f ingest.Frame) ingest.Result {
		t.Helper()
		r, err := sender.Ingest(t.Context(), source, []ingest.Frame{f}, client.IngestOptions{Level: ingest.Level{Promise: level}})
		if err != nil || r[0].Error != nil {
			t.Fatalf("%+v, %v", r, err)
		}
		return r[0]
	}
	expect := func(f ingest.Frame) {
		t.Helper()
		got, err := consumer.Take(t.Context(), 1)
		if err != nil || len(got) != 1 || !bytes.Equal(got[0].Data, f.Sizes[0].Data) {
			t.Fatalf("the consumer does not get %s: %d frames, %v", f.ID, len(got), err)
		}
	}
	// shares waits until a frame reaches the consumer without being read from Redis.
	shares := func(source wire.SourceID, level ingest.Promise) {
		t.Helper()
		testkit.Eventually(t, func() error {
			f := next(256 << 10)
			served, filled := p.SharedReads()
			send(source, level, f)
			expect(f)
			if nowServed, nowFilled := p.SharedReads(); nowServed == served || nowFilled != filled {
				return fmt.Errorf("%s was read from Redis", f.ID)
			}
			return nil
		})
	}
	shares("cam-1", ingest.Master)
	shares("cam-1", ingest.Durable) // through the spool

	first := next(256 << 10)
	first.Key = wire.NewFrameKey("cam-1", 0, 0, 1)
	if send("cam-1", ingest.Master, first).Duplicate || !send("cam-1", ingest.Master, first).Duplicate {
		t.Error("the retry is no duplicate")
	}
	expect(first)
	second := next(256 << 10)
	second.Key = first.Key
	send("cam-1", ingest.Master, second)
	expect(second)

	huge := next(20 << 20) // more than writers and one reader may hold
	send("cam-1", ingest.Master, huge)
	expect(huge)

	shares("near", ingest.Master)
	f := next(256 << 10)
	key := send("near", ingest.Master, f).Frame + "__8x8"
	if stored, err := masterOf(p).Exists(t.Context(), key).Result(); stored != 0 || err != nil {
		t.Errorf("Redis has the pixels of a local source: %d, %v", stored, err)
	}
	expect(f)
}
