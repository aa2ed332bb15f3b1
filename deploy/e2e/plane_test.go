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

// plane keeps sending each agent a legacy call and a v1 write to planeSource, and records
// its outages.
type plane struct {
	end  chan struct{}
	work sync.WaitGroup

	mu      sync.Mutex
	longest map[string]time.Duration // guarded by mu; by address
	last    map[string]time.Time     // guarded by mu; of the last time that both were done
	why     map[string]error         // guarded by mu; the last failure
}

const planeSource = "control-plane"

// watchPlane begins now; stop ends it.
func watchPlane(t *testing.T, cluster string) *plane {
	t.Helper()
	p := &plane{end: make(chan struct{}), longest: map[string]time.Duration{}, last: map[string]time.Time{}, why: map[string]error{}}
	for _, ip := range nodeIPs() {
		p.last[ip] = time.Now()
	}
	for _, ip := range nodeIPs() {
		p.work.Go(func() { p.follow(ip, cluster) })
	}
	t.Cleanup(p.stop)
	return p
}

func (p *plane) stop() {
	select {
	case <-p.end:
	default:
		close(p.end)
	}
	p.work.Wait()
}

func (p *plane) follow(ip, cluster string) {
	for n := 0; ; n++ {
		err := works(ip, cluster, n)
		p.mu.Lock()
		p.longest[ip] = max(p.longest[ip], time.Since(p.last[ip]))
		if err == nil {
			p.last[ip] = time.Now()
		} else {
			p.why[ip] = err
		}
		p.mu.Unlock()
		select {
		case <-p.end:
			return
		case <-time.After(200 * time.Millisecond):
		}
	}
}

// works is nil when the agent answers a seed call and makes a change.
func works(ip, cluster string, n int) error {
	client := http.Client{Timeout: 5 * time.Second}
	for _, r := range []struct{ method, path, body string }{
		{"POST", "/cluster/getClusterInfo", fmt.Sprintf(`{"clusterName": %q}`, cluster)},
		{"PATCH", "/v1/sources/" + planeSource + "/mappings/" + tag, fmt.Sprintf(`{"metadata": {"n": %d}}`, n)},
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
func (p *plane) longestOf(ip string) (time.Duration, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.longest[ip], p.why[ip]
}

// answers returns a check that both requests succeeded after the given time.
func (p *plane) answers(ip string, after time.Time) func() error {
	return func() error {
		p.mu.Lock()
		defer p.mu.Unlock()
		if !p.last[ip].After(after) {
			return fmt.Errorf("the agent of %s does not: %w", ip, p.why[ip])
		}
		return nil
	}
}
