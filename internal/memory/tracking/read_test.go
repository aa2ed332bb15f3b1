package tracking_test

import (
	"bytes"
	"fmt"
	"testing"

	"github.com/framedb/framedb/internal/memory/tracking"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// Redis counts unsent replies as used memory, and evicts frames to make room.
func TestReadingEvictsNoFrame(t *testing.T) {
	t.Parallel()
	server := redistest.Start(t, "--maxmemory", "32mb", "--maxmemory-policy", "allkeys-lru")
	rdb := server.Client()
	if err := rdb.LPush(t.Context(), "list", "no frame").Err(); err != nil {
		t.Fatal(err)
	}
	reads, want := []tracking.Read{{Key: "list"}, {Key: "missing"}}, [][]byte{nil, nil}
	for n := range 20 {
		key, frame := fmt.Sprint("frame-", n), bytes.Repeat([]byte{byte(n)}, 1_000_000)
		if err := rdb.Set(t.Context(), key, frame, 0).Err(); err != nil {
			t.Fatal(err)
		}
		reads, want = append(reads, tracking.Read{Key: key}), append(want, frame)
	}
	tracker, err := tracking.Open(t.Context(), tracking.Config{Network: "tcp", Address: server.Addr(), Password: redistest.Password, Changed: func([]string) {}})
	if err != nil {
		t.Fatal(err)
	}
	defer tracker.Close()
	got := make([][]byte, len(reads))
	err = tracker.Get(t.Context(), reads, func(i int, v tracking.Value) []byte {
		got[i] = make([]byte, max(0, v.Size))
		return got[i]
	}, func(int, int64) {})
	if err != nil {
		t.Fatal(err)
	}
	for i := range reads {
		if !bytes.Equal(got[i], want[i]) {
			t.Errorf("%s is wrong: it has %d bytes", reads[i].Key, len(got[i]))
		}
	}
	if n := rdb.DBSize(t.Context()).Val(); n != 21 {
		t.Errorf("%d of 21 keys are left", n)
	}
}
