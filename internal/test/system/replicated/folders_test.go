//go:build replicated

package replicated

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/sqlstore"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/buckettest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/objecttest"
)

func TestFoldersOnGalera(t *testing.T) {
	g := mysqltest.StartGalera(t, 3)

	t.Run("an instance's listings equal the model", objecttest.Listings{Store: objects.New(openAt(t, g.Nodes[0])), Random: testkit.Random(t)}.Check)
	t.Run("a bucket's listings equal the model", objecttest.Listings{Store: buckettest.New(t, g.Nodes[0]).Store, Random: testkit.Random(t)}.Check)

	t.Run("a fence excludes a put on another node", func(t *testing.T) {
		ctx, bucket := t.Context(), buckettest.New(t, g.Nodes[0])
		other, err := buckettest.Open(t, strings.Replace(bucket.DSN, g.Nodes[0].Socket, g.Nodes[1].Socket, 1), bucket.Config)
		agenttest.Must(t, err)
		fencer := sqlstore.CatalogOf(other)

		for n := range 200 {
			key, fence, fenced := objects.Key(fmt.Sprint(n)), bodies.Fence(1+n), make(chan error)
			go func() { fenced <- fencer.FenceIfEmpty(ctx, fence) }()
			_, putErr := bucket.Put(ctx, key, strings.NewReader(strings.Repeat("x", n%2)), objects.PutOptions{})

			switch fenceErr := <-fenced; {
			case (putErr == nil) == (fenceErr == nil):
				t.Fatalf("got %v for the put and %v for the fence, want exactly one success", putErr, fenceErr)
			case putErr == nil:
				agenttest.Must(t, bucket.Delete(ctx, key, objects.Condition{}))
			default:
				agenttest.Must(t, fencer.LiftFence(ctx, fence))
			}
		}
	})
}
