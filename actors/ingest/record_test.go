package ingest

import (
	"bytes"
	"testing"
	"time"

	"github.com/framedb/framedb/actors/ingest/spool"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/memory/framewrite"
)

func entryOf(n int) *entry {
	f := frame(source, n)
	e := &entry{
		Write: framewrite.Write{Key: f.Key, Sizes: f.Sizes, Count: 3, TTL: time.Minute, Token: frames.FrameToken{1, 2, 3}},
		level: ingest.Level{Promise: ingest.Replicated, Replicas: 2}, seq: frames.LaneSeq{Epoch: 7, N: 9},
	}
	e.complete()
	return e
}

func recordOf(e *entry) spool.Record { return spool.Record{Payload: bytes.Join(e.payload(), nil)} }

// The head is the one that agents without time, format and meta write and accept.
func TestSpoolRecordsOfOlderAgentsAreRead(t *testing.T) {
	t.Parallel()
	record := func(id string) []byte {
		head := `{"frame":"cam-1?1?1__1",` + id + `"count":3,"sizes":[{"size":"1x1","bytes":3}]}`
		b := append([]byte{recordVersion}, make([]byte, recordHead-1)...)
		return append(append(b, 0, 0, 0, byte(len(head)), 0, 0, 0, 3), head+"bgr"...)
	}
	spooled := time.UnixMilli(1_700_000_000_123)
	e, err := parseRecord(spool.Record{Payload: record(""), At: spooled}, source, false)
	if err != nil {
		t.Fatal(err)
	}
	if got := e.laneFrame(&Target{Groups: true}).Time; !got.Equal(spooled) {
		t.Errorf("an old record has the time %v, want %v", got, spooled)
	}
	if got, want := recordOf(e).Payload, record(`"id":"1700000000123",`); !bytes.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSpoolRecordsRoundTrip(t *testing.T) {
	t.Parallel()
	e := entryOf(1)
	e.unique = true // an older agent ignores that, and needs the token
	got, err := parseRecord(recordOf(e), source, false)
	if err != nil || !got.unique || got.Key != e.Key || got.Count != 3 || got.TTL != e.TTL || got.level.Replicas != 2 || got.seq != e.seq || got.Token != e.Token || len(got.pairs) != 3 {
		t.Fatalf("%+v, %v", got, err)
	}
	for i := range e.pairs {
		if got.pairs[i].Key != e.pairs[i].Key || !bytes.Equal(got.pairs[i].Value, e.pairs[i].Value) {
			t.Errorf("pair %d: %s", i, got.pairs[i].Key)
		}
	}
	if _, err := parseRecord(recordOf(e), "cam-2", false); err == nil {
		t.Error("a record of another source is taken")
	}
}

// FuzzRecord parses anything: what is taken is a frame of the source.
func FuzzRecord(f *testing.F) {
	f.Add(bytes.Join(entryOf(1).payload(), nil))
	f.Add([]byte{recordVersion})
	f.Fuzz(func(t *testing.T, b []byte) {
		e, err := parseRecord(spool.Record{Payload: b}, source, false)
		if err != nil {
			return
		}
		if e.Key.Source() != source || len(e.pairs) != int(min(e.Count, 1))+len(e.Sizes) || e.Count < 0 {
			t.Errorf("%+v", e)
		}
	})
}
