package recording

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// withLink lists the objects below "in/" as linked files.
type withLink struct{ objects.Backend }

func (b withLink) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	page, err := b.Backend.List(ctx, opts)
	for i, o := range page.Objects {
		page.Objects[i].Linked = strings.HasPrefix(string(o.Key), "in/")
	}
	return page, err
}

func TestTrimDoesNotCountLinkedFiles(t *testing.T) {
	t.Parallel()
	store := objects.New(withLink{buckettest.New(t, mysqltest.Start(t)).Backend})
	reader := Reader{Store: func(wire.FrameDBID) *objects.Store { return store }}
	a := &archive{T: t, Instance: Instance{ID: "archive", Store: store, Patience: time.Minute}, Reader: reader}

	must(store.Put(t.Context(), "in/large", bytes.NewReader(make([]byte, 1000)), objects.PutOptions{}))(a)
	for i := range 3 {
		a.blank(float64(10*i), float64(10*i+10), "0123456789")
	}

	if done := must(Trim(t.Context(), a.Instance, 20))(a); done.Segments != 1 || done.Others != 0 {
		t.Errorf("got %+v, want that only the oldest segment is deleted", done)
	}
}
