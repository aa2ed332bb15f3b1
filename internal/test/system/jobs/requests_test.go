package jobs

import (
	"strconv"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/linktest"
)

// requestsTo counts the requests that an agent has answered on the routes with this part.
func requestsTo(a *agenttest.Agent, part string) (count int) {
	for line := range strings.Lines(a.Metrics()) {
		if strings.HasPrefix(line, "framedb_http_requests_total{") && strings.Contains(line, part) {
			fields := strings.Fields(line)
			n, err := strconv.Atoi(fields[len(fields)-1])
			agenttest.Must(a.T, err)
			count += n
		}
	}
	return count
}

func TestJobDownloadsEachObjectOfAnotherNodeOnce(t *testing.T) {
	t.Parallel()
	const count = 3 // a worker gets them all at once, so none is recalled

	origin := linktest.NewOrigin(t)
	for i := range count {
		origin.Write(strconv.Itoa(i), strings.Repeat(strconv.Itoa(i), 200_000))
	}

	d := agenttest.NewDeployment(t, 1, "FRAMEDB_NODE_TAG=site", "FRAMEDB_ORIGINS="+origin.Path)
	home, other := d.Agents[0], d.Add("other")
	d.StartReady()

	home.AwaitOutput("bucket create corpus --node n1", 0, "ready")
	home.AwaitOutput("bucket link corpus/linked/ "+origin.Path+" --node n1", 0)
	home.Framedb("object put corpus/stored/ "+origin.Path, 0)
	agenttest.Must(t, d.CatchUp())

	for _, c := range []struct {
		folder, route string
		perObject     int
	}{
		{"stored", "/bodies/", 1},
		// Four ask for the file's state: before the call, before and after its checksum, and before its result is stored.
		{"linked", "/linked-file", 5},
	} {
		wantOutput(other, "job run corpus/"+c.folder+"/ "+c.folder+" -- tail -c1", c.folder+" 3 0 0 3")
		if got := requestsTo(home, c.route); got == 0 || got > c.perObject*count {
			t.Errorf("got %d requests for %d %s objects, want at most %d for each", got, count, c.folder, c.perObject)
		}
	}
}
