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

// stalledAfter is for how many seconds a client may leave a large reply unread.
const stalledAfter = 30

// ClientLimits returns the values of ClientMemory and OutputBuffer for a member
// with the given maxmemory; without one there are no limits.
//
// Unread replies count as used memory, so a stalled reader could make Redis refuse
// writes for ever. It is disconnected once it has held an eighth of maxmemory for
// stalledAfter. All clients together may hold 1 GiB, which has room for the
// largest frame, or a quarter of maxmemory if that is more.
func ClientLimits(maxMemory int64) (clientMemory, outputBuffer string) {
	if maxMemory == 0 {
		return "0", "normal 0 0 0"
	}
	total := max(1<<30, maxMemory/4)
	return strconv.FormatInt(total, 10), fmt.Sprintf("normal %d %d %d", total, maxMemory/8, stalledAfter)
}
