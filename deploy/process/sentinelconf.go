package process

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisacl"
)

// sentinelState is the state that a Sentinel saves in its file. The driver preserves it and
// regenerates the rest of the file at each start.
type sentinelState struct {
	id           string // its myid, which the other Sentinels know it by
	claim        deploy.Claim
	leaderEpoch  uint64
	currentEpoch uint64
}

// newSentinelState returns the state of a Sentinel that starts for the first time.
func newSentinelState(claim deploy.Claim) sentinelState {
	var id [20]byte
	rand.Read(id[:]) // never fails
	return sentinelState{id: hex.EncodeToString(id[:]), claim: claim, currentEpoch: claim.Epoch}
}

// readSentinelState reads a sentinel.conf. ok is false if the file is missing or incomplete.
func readSentinelState(path string) (k sentinelState, ok bool, err error) {
	b, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return sentinelState{}, false, nil
	}
	if err != nil {
		return sentinelState{}, false, fmt.Errorf("read what Sentinel knows: %w", err)
	}
	k, ok = parseSentinelState(string(b))
	return k, ok, nil
}

func parseSentinelState(conf string) (k sentinelState, ok bool) {
	for line := range strings.Lines(conf) {
		words := strings.Fields(line)
		if len(words) < 3 || words[0] != "sentinel" {
			continue
		}
		last := words[len(words)-1]
		switch words[1] {
		case "myid":
			k.id = last
		case "monitor":
			if len(words) == 6 && words[2] == wire.MasterName {
				port, _ := strconv.Atoi(words[4])
				k.claim.Master = wire.Endpoint{Host: words[3], Port: port}
			}
		case "config-epoch":
			k.claim.Epoch, _ = strconv.ParseUint(last, 10, 64)
		case "leader-epoch":
			k.leaderEpoch, _ = strconv.ParseUint(last, 10, 64)
		case "current-epoch":
			k.currentEpoch, _ = strconv.ParseUint(last, 10, 64)
		}
	}
	return k, k.id != "" && k.claim.Master.Port != 0
}

// knownMembers lists the members for a Sentinel's configuration.
type knownMembers struct {
	replicas  []wire.Endpoint // sentinelConf omits the master among them
	sentinels map[string]wire.Endpoint
}

// sentinelConf returns the configuration of a Sentinel with state k. It lists the other
// members, because discovery takes 10 s, during which no failover is possible. It omits
// former members: counting them can prevent a majority, and another cluster's server at a
// reused address would merge the two clusters.
func sentinelConf(cfg *Config, p redisacl.Passwords, s server, spec *wire.ClusterSpec, k sentinelState, others knownMembers) []byte {
	const masterName = wire.MasterName
	f := commonConf(cfg, s, p, spec)
	f.Set("sentinel myid", k.id)
	f.Set("sentinel announce-ip", s.Host)
	f.Set("sentinel announce-port", s.Port)
	f.Set("sentinel sentinel-pass", cfg.Password)
	f.Set("sentinel deny-scripts-reconfig", "yes")
	f.Set("sentinel monitor", masterName, k.claim.Master.Host, k.claim.Master.Port, spec.Quorum)
	f.Set("sentinel auth-pass", masterName, cfg.Password)
	if s.login.Accepted {
		f.Set("sentinel auth-user", masterName, s.login.User)
		f.Set("sentinel sentinel-user", s.login.User)
	}
	f.Set("sentinel down-after-milliseconds", masterName, spec.DownAfter)
	f.Set("sentinel failover-timeout", masterName, spec.FailoverTimeout)
	f.Set("sentinel parallel-syncs", masterName, spec.ParallelSyncs)
	f.Set("sentinel config-epoch", masterName, k.claim.Epoch)
	f.Set("sentinel leader-epoch", masterName, k.leaderEpoch)
	f.Set("sentinel current-epoch", k.currentEpoch)
	for _, r := range others.replicas {
		if r != k.claim.Master {
			f.Set("sentinel known-replica", masterName, r.Host, r.Port)
		}
	}
	for id, e := range others.sentinels {
		if id != k.id {
			f.Set("sentinel known-sentinel", masterName, e.Host, e.Port, id)
		}
	}
	return f.Bytes()
}
