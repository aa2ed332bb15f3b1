package clusters

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// In a partial split, Sentinel may promote the replica that the master does not reach.
func TestMasterWithOneReplicaConfirmsNoPutForTwo(t *testing.T) {
	t.Parallel()
	s := newSite(t, 1, agenttest.Binary())
	reconnect := s.disconnect((s.master + 1) % siteSize)
	defer reconnect()

	s.put(1)
	_, err := s.store().Put(t.Context(), "twice", strings.NewReader("unconfirmed"), objects.PutOptions{Replicas: 2})
	if !errors.Is(err, wire.ErrUnavailable) || wire.AsError(err).Field != "replicas" {
		t.Errorf("got %v, want ErrUnavailable for the field replicas", err)
	}
}
