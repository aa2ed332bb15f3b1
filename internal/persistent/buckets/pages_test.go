package buckets_test

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
)

// knownDamage is the memory of an agent that has met a damaged page somewhere.
type knownDamage struct{}

func (knownDamage) NoteDamage()     {}
func (knownDamage) HasDamage() bool { return true }

func testIntactKeysAreWrittenBesideADamagedPage(t *testing.T, database *mysqltest.Server) {
	b := buckettest.New(t, database, func(cfg *bodies.Bucket) { cfg.Pages = knownDamage{} })

	for _, text := range []string{"new", "replaced", strings.Repeat("x", bodies.MaxInline+1)} {
		if _, err := b.Put(t.Context(), "a", strings.NewReader(text), objects.PutOptions{}); err != nil {
			t.Fatalf("a put of %d bytes: got %v, want no error", len(text), err)
		}
	}
	if err := b.Delete(t.Context(), "a", objects.Condition{}); err != nil {
		t.Errorf("a delete: got %v, want no error", err)
	}
}
