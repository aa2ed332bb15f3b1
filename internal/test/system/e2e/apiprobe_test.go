//go:build e2e

package e2e

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// apiProbe keeps sending each agent a legacy call and a v1 write to probeSource, and records
// its outages.
type apiProbe struct {
	end  chan struct{}
	work sync.WaitGroup

	mu      sync.Mutex
	longest map[string]time.Duration // guarded by mu; by address
	last    map[string]time.Time     // guarded by mu; of the last time that both were done
	reason  map[string]error         // guarded by mu; the last failure
}

const probeSource = "control-plane"

// startAPIProbe begins now; stop ends it.
func startAPIProbe(t *testing.T, cluster string) *apiProbe {
	t.Helper()
	p := &apiProbe{end: make(chan struct{}), longest: map[string]time.Duration{}, last: map[string]time.Time{}, reason: map[string]error{}}
	for _, ip := range nodeIPs() {
		p.last[ip] = time.Now()
	}
	for _, ip := range nodeIPs() {
		p.work.Go(func() { p.follow(ip, cluster) })
	}
	t.Cleanup(p.stop)
	return p
}

func (p *apiProbe) stop() {
	select {
	case <-p.end:
	default:
		close(p.end)
	}
	p.work.Wait()
}

func (p *apiProbe) follow(ip, cluster string) {
	for n := 0; ; n++ {
		err := checkAgent(ip, cluster, n)
		p.mu.Lock()
		p.longest[ip] = max(p.longest[ip], time.Since(p.last[ip]))
		if err == nil {
			p.last[ip] = time.Now()
		} else {
			p.reason[ip] = err
		}
		p.mu.Unlock()
		select {
		case <-p.end:
			return
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// checkAgent is nil when the agent answers a call of the first FrameDB's API and makes a change.
func checkAgent(ip, cluster string, n int) error {
	client := http.Client{Timeout: 5 * time.Second}
	for _, r := range []struct{ method, path, body string }{
		{"POST", "/cluster/getClusterInfo", fmt.Sprintf(`{"clusterName": %q}`, cluster)},
		{"PATCH", "/v1/sources/" + probeSource + "/mappings/" + tag, fmt.Sprintf(`{"metadata": {"n": %d}}`, n)},
	} {
		req, err := http.NewRequest(r.method, "http://"+ip+":5000"+r.path, strings.NewReader(r.body))
		if err != nil {
			return err
		}
		req.Header.Set("Content-Type", "application/json")
		resp, err := client.Do(req)
		if err != nil {
			return err
		}
		resp.Body.Close()
		if resp.StatusCode != http.StatusOK {
			return fmt.Errorf("%s %s: %s", r.method, r.path, resp.Status)
		}
	}
	return nil
}

// longestOf returns an agent's longest outage.
func (p *apiProbe) longestOf(ip string) (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.longest[ip], p.reason[ip]
}

// checkRespondsAfter returns a check that both requests succeeded after the given time.
func (p *apiProbe) checkRespondsAfter(ip string, after time.Time) func() error {
	return func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.last[ip].After(after) {
			return fmt.Errorf("the agent of %s does not: %w", ip, p.reason[ip])
		}
		return nil
	}
}
