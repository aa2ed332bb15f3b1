package s3_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

func TestInstanceMetricsCountS3Requests(t *testing.T) {
	t.Parallel()
	cluster := redistest.StartCluster(t, 1)
	e := &endpoint{api: apitest.StartWith(t, func(cfg *httpapi.Config) { cfg.Tokens = openTokens(t) })}
	e.api.Cluster("mem", cluster)

	u := e.user(t, "mem", "counted")
	u.expect("200", "PUT", "a", "0123456789")
	u.expect("206", "GET", "a", "", "Range: bytes=0-3")
	e.user(t, "stranger", "counted").expect("NoSuchBucket", "GET", "a", "")

	// A request is counted after its response.
	testkit.Eventually(t, func() error {
		res, err := http.Get(e.api.URL + "/metrics")
		if err != nil {
			return err
		}
		defer res.Body.Close()

		page, err := io.ReadAll(res.Body)
		for _, line := range []string{
			`framedb_instance_requests_total{api="s3",framedb_id="mem",kind="memory",operation="put"} 1`,
			`framedb_instance_received_bytes_total{api="s3",framedb_id="mem",kind="memory",operation="put"} 10`,
			`framedb_instance_sent_bytes_total{api="s3",framedb_id="mem",kind="memory",operation="get"} 4`,
			`framedb_instance_errors_total{api="s3",fault="client",framedb_id="(unknown)",kind="unknown",operation="get"} 1`,
		} {
			if !strings.Contains(string(page), line+"\n") {
				return fmt.Errorf("got no line %s, want it", line)
			}
		}
		return err
	})
}
