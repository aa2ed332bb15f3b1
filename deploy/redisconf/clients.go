package redisconf

import (
	"fmt"
	"strconv"
)

// The parameters that limit the memory of clients.
const (
	ClientMemory = "maxmemory-clients"
	OutputBuffer = "client-output-buffer-limit"
)

// stalledAfter is how long a client may leave a large reply unread, in seconds.
const stalledAfter = 30

// ClientLimits returns the values of ClientMemory and OutputBuffer for a member with the
// given maxmemory. If maxMemory is 0, clients are not limited.
//
// Unread replies count as used memory, so a stalled client could make Redis refuse writes
// forever. A client is therefore disconnected once it has held an eighth of maxmemory for
// stalledAfter seconds. All clients together may hold a quarter of maxmemory, but at least
// 1 GiB, so that the largest frame fits.
func ClientLimits(maxMemory int64) (clientMemory, outputBuffer string) {
	if maxMemory == 0 {
		return "0", "normal 0 0 0"
	}
	total := max(1<<30, maxMemory/4)
	return strconv.FormatInt(total, 10), fmt.Sprintf("normal %d %d %d", total, maxMemory/8, stalledAfter)
}
