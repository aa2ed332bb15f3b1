package jobs

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

func TestBacklogTellsAScalerOfNewFilesWithoutAWorker(t *testing.T) {
	t.Parallel()
	origin := linktest.NewOrigin(t)
	origin.Write("first", "first")

	const scaler, stranger = "scaler-0123456789", "stranger-0123456789"
	d := agenttest.NewDeployment(t, 2, "FRAMEDB_NODE_TAG=site", "FRAMEDB_ORIGINS="+origin.Path,
		"FRAMEDB_API_TOKENS_FILE="+agenttest.File(t, "ada admin admin-0123456789"),
		"FRAMEDB_NARROW_TOKENS_FILE="+agenttest.File(t, "scaler reader "+scaler+" instances=corpus\nstranger reader "+stranger+" instances=other"))
	d.StartReady()
	home, far := d.Agents[0], d.Agents[1]
	home.Framedb("bucket link corpus/docs/ "+origin.Path, 0)
	home.Framedb("job run corpus/docs/ upper -- tr a-z A-Z", 0)
	agenttest.Must(t, d.CatchUp())

	files := map[string]string{}
	for i := range 50 {
		files[fmt.Sprint("new", i)] = "new"
	}
	origin.WriteAll(files)

	type answer struct {
		Left, Done int
		Counted    string
	}
	ask := func(a *agenttest.Agent, token string) (got answer, res *http.Response, err error) {
		res, body, err := a.Request(http.MethodGet, "/v1/jobs/corpus/upper/backlog", http.Header{"Authorization": {"Bearer " + token}}, nil)
		if err == nil {
			err = json.Unmarshal(body, &got)
		}
		return got, res, err
	}

	// The agents share a count. A new one may begin between the two requests, but not always.
	testkit.Eventually(t, func() error {
		forwarded, _, err := ask(far, scaler)
		direct, _, _ := ask(home, scaler)
		if err != nil || forwarded.Left != 50 || forwarded.Done != 1 || direct != forwarded {
			return fmt.Errorf("got %+v, %+v and %v, want one count with 50 left and 1 done", forwarded, direct, err)
		}
		return nil
	})

	if _, res, err := ask(far, stranger); res == nil || res.StatusCode != http.StatusForbidden {
		t.Errorf("got %v for the token of another bucket, want 403", err)
	}
}
