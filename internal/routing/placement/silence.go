package placement

import (
	"cmp"
	"time"
)

const (
	// deadAfter is how long neither a cluster's agent nor its Redis may answer before its placed
	// sources move. It exceeds the 10 s after which a node that is cut off stops its cameras.
	deadAfter = 12 * time.Second
	// absentAfter is the same while Redis answers. It leaves time for an agent's upgrade.
	absentAfter = 60 * time.Second
	// cutOffAfter is the same while the agent answers only on its API, and so is not restarting.
	cutOffAfter = 30 * time.Second
)

// silence records since when a cluster's agent has failed all probes, and since when its Redis
// has failed them too. The zero value means that the agent answers.
type silence struct {
	agent, both time.Time
	// These are since when only the agent's Raft port has failed, and only its Redis.
	raft, redis time.Time
}

// after returns the silence after the probes that began at the given time.
func (s silence) after(began time.Time, agentAnswered, redisAnswered bool) silence {
	if agentAnswered {
		return silence{}
	}

	if s.agent.IsZero() {
		s.agent = began
	}
	if redisAnswered {
		s.both = time.Time{}
	} else if s.both.IsZero() {
		s.both = began
	}
	return s
}

// isDeath reports whether the cluster's placed sources must move.
func (s silence) isDeath(now time.Time) bool {
	return lasted(s.both, deadAfter, now) || lasted(s.agent, absentAfter, now)
}

// sinceWhen returns since when something holds, or the zero time if it does not.
func sinceWhen(holds bool, since, now time.Time) time.Time {
	if !holds {
		return time.Time{}
	}
	return cmp.Or(since, now)
}

func lasted(since time.Time, limit time.Duration, now time.Time) bool {
	return !since.IsZero() && now.Sub(since) >= limit
}
