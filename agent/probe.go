package agent

import (
	"context"
	"net"
	"net/http"

	"github.com/framedb/framedb/client/wire"
)

// responds reports whether a node's agent responds on its Raft port or its REST API. Gossip
// can miss a healthy agent that has another secret or a blocked gossip port.
func (a *agent) responds(ctx context.Context, node *wire.Node) bool {
	return a.store.Answers(ctx, node.Name) || a.apiResponds(ctx, node)
}

// apiResponds reports whether an agent of this deployment, ready or not, responds at the
// node's address. It returns false if another node now has that address.
func (a *agent) apiResponds(ctx context.Context, node *wire.Node) bool {
	for _, other := range a.store.View().Nodes() {
		if other.Name != node.Name && other.Address == node.Address {
			return false
		}
	}
	return a.apiAnswers(ctx, node)
}

// apiAnswers is like apiResponds, for a node that is known to be alive. A dead one may have had its address.
func (a *agent) apiAnswers(ctx context.Context, node *wire.Node) bool {
	status := a.probeReady(ctx, node.Address)
	return status == http.StatusOK || status == http.StatusServiceUnavailable
}

// probeReady returns the HTTP status of another agent's /readyz, or 0 without an answer.
func (a *agent) probeReady(ctx context.Context, addr string) int {
	status, _ := a.askReady(ctx, addr)
	return status
}

// askReady is like probeReady, and also returns the response's header.
func (a *agent) askReady(ctx context.Context, addr string) (int, http.Header) {
	res, err := getReady(ctx, a, addr, a.store.Deployment())
	if err != nil {
		return 0, nil
	}
	return res.StatusCode, res.Header
}

// getReady returns the response of a deployment's agent to /readyz, without its body.
func getReady(ctx context.Context, a *agent, addr, deployment string) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+addr+"/readyz", nil)
	if err != nil {
		return nil, err
	}
	req.Header.Set(wire.HeaderDeployment, deployment)
	network := a.network()
	transport := &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) {
		return network.Dial(ctx, addr)
	}}
	res, err := transport.RoundTrip(req)
	if err != nil {
		return nil, err
	}
	res.Body.Close()
	return res, nil
}

// redisAnswers reports whether a member of a cluster responds on its port.
func (a *agent) redisAnswers(ctx context.Context, member *wire.Instance) bool {
	_, err := a.sentinels.Using(member.TLS).Of(member.Cluster).Role(ctx, wire.Endpoint{Host: member.Host, Port: member.Port})
	return err == nil
}

// sentinelAnswers reports whether the Sentinel beside a member names a master.
func (a *agent) sentinelAnswers(ctx context.Context, member *wire.Instance) bool {
	reports := a.sentinels.Using(member.TLS).Of(member.Cluster).Ask(ctx, []wire.Endpoint{{Host: member.Host, Port: member.SentinelPort}})
	return reports[0].Err == nil
}
