package agenttest

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/test/testkit"
)

// Config returns the configuration of a patient client that uses these agents' sockets, and no other agent.
func Config(agents ...*Agent) client.Config {
	cfg := client.Config{AddrsOnly: true, RetryFor: testkit.PollTimeout}
	for _, a := range agents {
		cfg.Addrs = append(cfg.Addrs, a.SocketAddr())
	}
	return cfg
}

// Client returns a new client that uses only this agent. It is closed when the test ends.
func (a *Agent) Client() *client.Client {
	a.T.Helper()
	api, err := client.New(Config(a))
	Must(a.T, err)
	a.T.Cleanup(api.Close)
	return api
}

// Open is like [Agent.Client], for a program that also reads and writes frames. The agent must be ready.
func (a *Agent) Open() *client.FrameDB {
	a.T.Helper()
	db, err := client.Open(a.T.Context(), Config(a))
	Must(a.T, err)
	a.T.Cleanup(func() { db.Close() })
	return db
}

// HTTP returns a client for URLs with [Agent.Addr]. It follows ViaSocket.
func (a *Agent) HTTP() *http.Client {
	if a.ViaSocket {
		return a.SocketHTTP()
	}
	return http.DefaultClient
}

// SocketHTTP returns a client that sends each request to the unix socket, whatever its URL names.
func (a *Agent) SocketHTTP() *http.Client {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "unix", a.Socket())
	}
	return &http.Client{Timeout: testkit.PollTimeout, Transport: &http.Transport{DisableKeepAlives: true, DialContext: dial}}
}

// Request sends a request, and returns the response with its whole body. A status that reports
// no success is an error too; the response is returned with it.
func (a *Agent) Request(method, path string, header http.Header, body io.Reader) (*http.Response, []byte, error) {
	req, err := http.NewRequest(method, "http://"+a.Addr()+path, body)
	if err != nil {
		return nil, nil, err
	}
	req.Header = header
	if header == nil {
		req.Header = http.Header{}
	}
	req.Close = true // a connection that is kept would break when the agent restarts

	res, err := a.HTTP().Do(req)
	if err != nil {
		return nil, nil, err
	}
	defer res.Body.Close()

	data, err := io.ReadAll(res.Body)
	if err != nil {
		return nil, nil, err
	}
	if res.StatusCode >= 300 {
		err = fmt.Errorf("%s: %s", res.Status, data)
	}
	return res, data, err
}

// Ask sends a request to the unix socket, and decodes the JSON of its answer. It works with the agent of any release.
func (a *Agent) Ask(method, path, body string, answer any) error {
	req, err := http.NewRequest(method, "http://localhost"+path, strings.NewReader(body))
	if err != nil {
		return err
	}

	res, err := a.SocketHTTP().Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()

	if res.StatusCode >= 300 {
		text, _ := io.ReadAll(res.Body)
		return fmt.Errorf("%s %s: %s: %s", method, path, res.Status, text)
	}
	return json.NewDecoder(res.Body).Decode(answer)
}

// Call sends JSON text, and returns the status and the decoded answer.
func (a *Agent) Call(method, path, body string) (int, map[string]any) {
	a.T.Helper()
	res, data, err := a.Request(method, path, http.Header{"Content-Type": {"application/json"}}, strings.NewReader(body))
	if res == nil {
		a.T.Fatalf("%s %s: %v", method, path, err)
	}

	answer := map[string]any{}
	if err := json.Unmarshal(data, &answer); err != nil {
		a.T.Fatalf("%s %s: %s: %v", method, path, data, err)
	}
	return res.StatusCode, answer
}

// Change is [Agent.Call] for a request that must succeed.
func (a *Agent) Change(method, path, body string) {
	a.T.Helper()
	if status, answer := a.Call(method, path, body); status < 200 || status > 299 {
		a.T.Fatalf("%s %s: %d %v", method, path, status, answer)
	}
}

// Post calls a route of the first FrameDB, which must succeed, and returns its result.
func (a *Agent) Post(path, body string) any {
	a.T.Helper()
	status, answer := a.Call(http.MethodPost, path, body)
	if status != http.StatusOK || answer["success"] != true {
		a.T.Fatalf("POST %s %s: %d %v", path, body, status, answer)
	}
	return answer["result"]
}

// Status returns one field of GET /v1/status as text, such as "node" or "degraded".
func (a *Agent) Status(field string) string {
	a.T.Helper()
	_, status := a.Call(http.MethodGet, "/v1/status", "")
	return fmt.Sprint(status[field])
}

// CheckPhase returns nil if the cluster is in this phase.
func (a *Agent) CheckPhase(cluster, want string) error {
	a.T.Helper()
	_, answer := a.Call(http.MethodGet, "/v1/clusters/"+cluster, "")
	if status, ok := answer["status"].(map[string]any); !ok || status["phase"] != want {
		return fmt.Errorf("cluster %s is %v, want %s", cluster, answer, want)
	}
	return nil
}

// Metrics returns the text of /metrics.
func (a *Agent) Metrics() string {
	a.T.Helper()
	plain := http.Header{"Accept-Encoding": {"identity"}} // gzip is slow under the race detector
	_, text, err := a.Request(http.MethodGet, "/metrics", plain, nil)
	Must(a.T, err)
	return string(text)
}

// Metric returns the value of a metric, whose name includes its labels. It is "" if there is none.
func (a *Agent) Metric(name string) string {
	a.T.Helper()
	return valueIn(a.Metrics(), name)
}

// SharedReads returns how often shared memory has served a frame, and has read one from Redis.
func (a *Agent) SharedReads() (served, filled int) {
	a.T.Helper()
	metrics := a.Metrics()
	served, _ = strconv.Atoi(valueIn(metrics, `framedb_shared_memory_reads_total{result="served"}`))
	filled, _ = strconv.Atoi(valueIn(metrics, "framedb_shared_memory_filled_total"))
	return served, filled
}

func valueIn(metrics, name string) string {
	for line := range strings.Lines(metrics) {
		if value, found := strings.CutPrefix(line, name+" "); found {
			return strings.TrimSpace(value)
		}
	}
	return ""
}
