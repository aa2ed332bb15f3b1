// Package routing notifies writers of mapping changes through Redis pub/sub, in the format
// that existing writers expect. Pub/sub stores nothing, so a disconnected writer misses
// messages. While the agent runs, it sends every message, in order for each source. It
// resends the current entries after a failover, a restart or a gap in the change history.
package routing
