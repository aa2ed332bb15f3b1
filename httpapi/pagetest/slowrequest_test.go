package pagetest

import "testing"

// A request may wait for another node. That is no fault of the page's own agent.
func TestSlowRequestDoesNotBlameTheAgent(t *testing.T) {
	t.Parallel()
	n := start(t)
	b := open(t, wideWidth, wideHeight)
	b.visit(n.url() + "#/nodes")
	b.waitForText("td .state", "alive, leader")

	// The query blocks until a cluster changes. Any answer would take the banner away, so the test reads it at once.
	const script = `(async () => {
		const { get } = await import('./page/api.js');
		const { index } = await get('v1/status');
		return get('v1/clusters?wait=5m&index=' + index, { timeout: 100 }).catch((e) => e.message + document.querySelector('#lost').textContent);
	})()`
	const want = "The request has had no answer in time. It may wait for another node."

	// Chromium drops all requests when a network interface changes.
	b.waitUntil("only the request is blamed", "await "+script+" === "+quoted(want))
}
