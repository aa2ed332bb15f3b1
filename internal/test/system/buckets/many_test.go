package buckets

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

func TestAgentServes200Buckets(t *testing.T) {
	t.Parallel()
	const buckets = 200
	a := agenttest.Start(t, agenttest.WithoutMariaDB)

	for i := range buckets {
		a.Change("POST", "/v1/buckets?wait=0s", fmt.Sprintf(`{"name": "b%d"}`, i))
	}
	testkit.Eventually(t, func() error {
		out, _ := a.Execute(t.Context(), "storage", "list")
		if ready := strings.Count(out, " ready "); ready != buckets {
			return fmt.Errorf("got %d ready buckets, want %d", ready, buckets)
		}
		return nil
	})

	// These requests make no second attempt, unlike those of a client.
	var requests sync.WaitGroup
	for i := range buckets {
		requests.Go(func() {
			if _, _, err := a.Request("PUT", fmt.Sprintf("/v1/framedbs/b%d/objects/key", i), http.Header{}, strings.NewReader("text")); err != nil {
				t.Error(err)
			}
		})
	}
	requests.Wait()

	// The web UI asks both routes. A busy machine may miss their time limit.
	for _, path := range []string{"/v1/buckets", "/v1/activity"} {
		testkit.Eventually(t, func() error {
			_, body, err := a.Request("GET", path, nil, nil)
			if strings.Contains(string(body), "too many") {
				t.Fatalf("%s: got a refusal in %.300s, want none", path, body)
			}
			if n := strings.Count(string(body), `"unreachable"`); n > 0 {
				return fmt.Errorf("%s: got %d unreachable buckets, want none", path, n)
			}
			return err
		})
	}
	a.AwaitStatus(0)
}
