// Package timing has the intervals and timeouts that the Hub and the Keeper share.
package timing

import "time"

const (
	// ConsumerTTL is how long a consumer keeps its frames after its agent died.
	ConsumerTTL = 10 * time.Second
	// Renewal is the interval at which a consumer's membership is renewed in Redis.
	Renewal = ConsumerTTL / 4
	// PollInterval bounds the wait for frames if a notification was lost.
	PollInterval = time.Second
	// ClusterTimeout is how long a cluster may take to answer before it counts as down.
	ClusterTimeout = 3 * time.Second
	// MinMappingInterval is the minimum interval between two reads of the mappings.
	MinMappingInterval = 200 * time.Millisecond
	// ReplanAfter is the least interval between two plans of one cluster.
	ReplanAfter = 10 * time.Millisecond
)

// Earliest returns the earlier time. A zero time stands for never.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}

	return a
}
