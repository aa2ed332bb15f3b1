package main

import (
	"fmt"
	"time"
)

// measureLookup measures both routes that return the mappings of a source.
func measureLookup(b *bench) {
	n := b.startNode()
	address := must(n.api.Nodes(b.ctx))[0].Address
	measure := func(name string, request []byte) {
		run := func(conns []*httpConn) (float64, []time.Duration) {
			lookUp := func(w int) error { return conns[w].do(request) }
			b.timeCalls(len(conns), b.slot, lookUp) // warm-up
			return b.timeCalls(len(conns), 12*b.slot, lookUp)
		}
		_, durations := run(b.dialAll(1, "unix", n.socket))
		b.report(name+", unix, P50", median(durations).Seconds()*1e6, "µs", goal{upper: 150})
		rate, _ := run(b.dialAll(16, "tcp", address))
		b.report(name+", 16 TCP connections", rate, "lookups/s", goal{lower: 20_000})
	}
	measure("lookup by /v1/sources", getRequest("/v1/sources/"+string(benchSource)))
	measure("lookup by getMapping", postRequest("/routing/getMapping", "", fmt.Sprintf(`{"sourceId":%q}`, benchSource)))
}
