package nodes

import (
	"fmt"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestEphemeralAgentsGiveTheirVotesToAPermanentOne(t *testing.T) {
	t.Parallel()
	d := agenttest.NewDeployment(t, 3)
	spot := slices.Clone(d.Agents)
	for _, a := range spot {
		a.Env = append(a.Env, "FRAMEDB_EPHEMERAL=true")
	}
	d.StartReady()

	const warning = "the majority of the voters depends on nodes that may go at any time"
	spot[0].AwaitOutput("status", 0, warning, "n1 (ephemeral)", "n2 (ephemeral)", "n3 (ephemeral)", "alive,ephemeral")
	spot[0].Framedb("bucket create corpus", 4, "ephemeral")

	permanent := d.Add("n4")
	permanent.StartReady()
	api := permanent.Client()
	testkit.Eventually(t, func() error {
		status, err := api.Status(t.Context())
		if err != nil {
			return err
		}

		isWrong := func(m wire.Member) bool { return m.Voter == m.Ephemeral || m.Leader != m.Voter }
		if len(status.Members) != 4 || slices.ContainsFunc(status.Members, isWrong) {
			return fmt.Errorf("got %+v, want n4 as the only voter", status.Members)
		}
		return nil
	})

	// This write also shows that the last change of the voters is committed.
	permanent.Framedb("node label n4 before", 0)
	for _, a := range spot {
		a.PowerOff()
	}
	permanent.Framedb("node label n4 after", 0)
}
