package recording

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

func TestFreeDeletesNoMoreThanItNeedsUnderAFastClock(t *testing.T) {
	t.Parallel()
	dsn := mysqltest.Start(t).Database()
	open := func(dsn string) Instance {
		store := objects.New(must(sqlstore.Open(t.Context(), sqlstore.Config{Connector: must(sqlstore.Connector(dsn))(t)}))(t))
		t.Cleanup(func() { store.Close() })
		return Instance{ID: "archive", Store: store, Patience: time.Minute}
	}
	right := &archive{T: t, Instance: open(dsn)}
	fast := &archive{T: t, Instance: open(fmt.Sprint(dsn, "&timestamp=", time.Now().Add(48*time.Hour).Unix()))}

	must(right.Instance.Store.Put(t.Context(), "other", strings.NewReader("data"), objects.PutOptions{TTL: time.Hour}))(t)
	for i := range 4 {
		s := Segment{Period: period(float64(10*i), float64(10*i+10)), Kind: wire.RecordedFrames, Bytes: 4, Frames: 50}
		if err := Put(t.Context(), right.Instance.Store, "gate", &s, bytes.NewReader([]byte("data")), time.Duration(2+i)*time.Hour, time.Time{}); err != nil {
			t.Fatal(err)
		}
	}
	fast.blank(40, 50, "data")
	fast.blank(50, 60, "data")

	done := must(Free(t.Context(), fast.Instance, 5))(t)
	if left := must(right.find(wire.Period{}))(t); done.Segments != 2 || done.Bytes != 8 || len(left.Ranges) != 1 || left.Ranges[0].Period != period(20, 60) {
		t.Errorf("got %+v and %+v, want that only the two oldest segments are deleted", done, left.Ranges)
	}
	if _, err := right.Instance.Store.Stat(t.Context(), "other"); err != nil {
		t.Errorf("got %v, want that other objects stay", err)
	}
}
