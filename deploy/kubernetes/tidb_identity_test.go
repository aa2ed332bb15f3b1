package kubernetes

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestTiDBKeepsTheIdentityThatItWasCreatedFor(t *testing.T) {
	fx := newTiDBFixture(t)
	specOf := func(identity string, servers int) wire.StorageSpec {
		spec := storageSpec(1, 1, servers)
		if identity != "" {
			spec.Bodies, spec.Exclusive = &wire.Bodies{Node: "n1", Identity: identity}, true
		}
		return spec
	}

	for id, first := range map[wire.FrameDBID]string{"bucket": "0123456789abcdef", "plain": ""} {
		for i, identity := range []string{first, "ffffffffffffffff", ""} {
			fx.apply(id, specOf(identity, i+1))

			testkit.Until(t, "the spec is observed", func() error {
				seen, err := fx.ObserveStorage(fx.ctx, id)
				if err == nil && seen.Wanted.TiDB != i+1 {
					return wire.ErrUnavailable
				}
				if err == nil && (seen.Data.Bucket != first || seen.Data.Place == "") {
					t.Errorf("%s after a spec of %q: got %+v, want the identity %q", id, identity, seen.Data, first)
				}
				return err
			})
		}
	}
}
