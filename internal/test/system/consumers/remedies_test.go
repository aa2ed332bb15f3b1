package consumers

import (
	"testing"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestRemediesLetAConsumerStart(t *testing.T) {
	t.Parallel()
	a := agenttest.StartWithSource(t)
	c := a.Client()
	consume := func(in client.Consume) error {
		consumer, err := c.Consume(t.Context(), in)
		if err != nil {
			return err
		}
		return consumer.Close()
	}
	mend := func(in client.Consume, remedy string) {
		t.Helper()
		err := consume(in)
		if err == nil {
			t.Fatalf("%+v: got no error, want one with %s", in, remedy)
		}

		a.Follow(err.Error(), remedy)
		agenttest.Must(t, consume(in))
	}

	mend(client.Consume{Sources: []string{"new"}}, "framedb source map")

	a.Framedb("source map plain --sizes 8x8", 0)
	mend(client.Consume{Sources: []string{"plain"}}, "framedb source metadata")
	a.Framedb("source metadata plain", 0, "8x8")

	a.FollowOutput("group update kept --keep-last 70", 3, "framedb group create", "SOURCE", "plain")
	a.Framedb("group update kept --keep-last 70", 0)
	mend(client.Consume{Sources: []string{"plain"}, Group: "kept", Forward: true}, "framedb group update")
	a.Framedb("group show kept", 0, "kept true 70 false true")

	a.FollowOutput("cluster failover c", 4, "framedb cluster scale")
	a.Framedb("cluster list", 0, "2/2")
}
