package cluster

import (
	"context"
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"math/rand/v2"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
)

const (
	// firstJoinPause is the delay after the first join round. It doubles up to maxAlonePause while this
	// agent is alone, and up to maxJoinPause otherwise. Lower values connect new or partitioned
	// agents sooner; higher ones send less to dead addresses.
	firstJoinPause = 500 * time.Millisecond
	maxAlonePause  = 2 * time.Second
	maxJoinPause   = 15 * time.Second
	// joinStagger staggers the addresses of one name or file. The first agent that answers
	// reports the rest, so few need to be contacted. A hundred dead addresses cost one second.
	joinStagger = 10 * time.Millisecond
	// maxExchanges limits concurrent exchanges.
	maxExchanges = 64
	// maxSeeds bounds the addresses of one name or file.
	maxSeeds = 1024
	// deadPerRound is how many dead members are contacted in each round.
	deadPerRound = 3
	// settlingRounds is the number of initial rounds (16 s) that also contact a live member. When
	// hundreds of agents start together, gossip misses a few, and memberlist's own state
	// exchange runs only every 30 s (150 s with 300 agents).
	settlingRounds = 6
	lookupTimeout  = 10 * time.Second
	filePrefix     = "file:"
)

// Resolver looks up the addresses of a name. *net.Resolver implements it.
type Resolver interface {
	LookupNetIP(ctx context.Context, network, host string) ([]netip.Addr, error)
}

// joiner contacts the addresses in Config.Join and a few dead members. It never stops,
// because after a long partition memberlist has forgotten the other side and would not
// reconnect. It skips live members, except for one in each of the first rounds.
type joiner struct {
	log       *slog.Logger
	self      wire.NodeName
	join      []string
	resolver  Resolver
	members   *members
	conflicts *nameConflicts
	exchange  func(addr string) error

	slots chan struct{}  // a semaphore for exchanges
	work  sync.WaitGroup // lookups and exchanges

	mu      sync.Mutex
	busy    map[string]bool   // guarded by mu: seeds being looked up, addresses being asked
	reasons map[string]string // guarded by mu: the last error of each entry in join
}

func newJoiner(log *slog.Logger, cfg Config, members *members, conflicts *nameConflicts, exchange func(addr string) error) *joiner {
	j := &joiner{
		log: log, self: cfg.Node, join: cfg.Join, resolver: cfg.Resolver, members: members, conflicts: conflicts, exchange: exchange,
		slots: make(chan struct{}, maxExchanges), busy: map[string]bool{}, reasons: map[string]string{},
	}
	if j.resolver == nil {
		j.resolver = net.DefaultResolver
	}
	return j
}

// run joins until ctx ends. Rounds do not wait for earlier attempts, so dead addresses
// cause no delay.
func (j *joiner) run(ctx context.Context) {
	defer j.work.Wait()
	warned := false
	for round := 0; ; round++ {
		j.round(ctx, round)
		if !retry.Sleep(ctx, joinPause(round, j.members.alive() == 1)) {
			return
		}
		err := j.err()
		if err != nil && !warned {
			j.log.Warn("no other agent is connected; retrying in the background", "error", err)
		}
		if err == nil && warned {
			j.log.Info("connected to other agents", "alive", j.members.alive())
		}
		warned = err != nil
	}
}

// joinPause returns the delay after a round, with 25% jitter.
func joinPause(round int, alone bool) time.Duration {
	longest := maxJoinPause
	if alone {
		longest = maxAlonePause
	}
	pause := min(firstJoinPause<<min(round, 8), longest)
	return pause*3/4 + rand.N(pause/2)
}

func (j *joiner) round(ctx context.Context, round int) {
	for _, entry := range j.join {
		path, isFile := strings.CutPrefix(entry, filePrefix)
		if !isFile {
			j.seed(ctx, entry, entry)
			continue
		}
		j.runOnce(entry, entry, func() error {
			seeds, err := readSeeds(path)
			forEachSeed(ctx, seeds, func(seed string) { j.seed(ctx, entry, seed) })
			return err
		})
	}
	for _, addr := range j.members.randomAddrs(deadPerRound, j.self, false) {
		j.exchangeWith(ctx, "", addr)
	}
	// Gossip does not pass conflicts on, so an agent with our name hears of us only
	// if we contact it.
	for _, m := range j.conflicts.list() {
		if m.Name == j.self {
			j.exchangeWith(ctx, "", m.Addr)
		}
	}
	if round < settlingRounds {
		for _, addr := range j.members.randomAddrs(1, j.self, true) {
			j.runOnce("", addr, func() error { return j.exchange(addr) })
		}
	}
}

// seed contacts every address that a host:port resolves to.
func (j *joiner) seed(ctx context.Context, entry, seed string) {
	if _, err := netip.ParseAddrPort(seed); err == nil {
		j.exchangeWith(ctx, entry, seed)
		return
	}
	j.runOnce(entry, seed, func() error {
		addrs, err := lookup(ctx, j.resolver, seed)
		forEachSeed(ctx, addrs, func(addr string) { j.exchangeWith(ctx, entry, addr) })
		return err
	})
}

// exchangeWith exchanges state with addr, unless a live member has that address.
func (j *joiner) exchangeWith(ctx context.Context, entry, addr string) {
	if j.members.isAliveAt(addr) {
		return
	}
	j.runOnce(entry, addr, func() error {
		select {
		case j.slots <- struct{}{}:
			defer func() { <-j.slots }()
		case <-ctx.Done():
			return ctx.Err()
		}
		return j.exchange(addr)
	})
}

// runOnce runs do in the background, unless a task with the same key is running. It records
// an error under the given entry of join.
func (j *joiner) runOnce(entry, key string, do func() error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.busy[key] {
		return
	}
	j.busy[key] = true
	j.work.Go(func() {
		err := do()
		j.mu.Lock()
		defer j.mu.Unlock()
		delete(j.busy, key)
		if err != nil && entry != "" {
			j.reasons[entry] = err.Error() + keyHint(err.Error())
		}
	})
}

// err implements Cluster.JoinError.
func (j *joiner) err() error {
	if j.members.alive() > 1 {
		return nil
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.reasons) == 0 {
		return nil
	}
	var reasons []string
	for _, entry := range slices.Sorted(maps.Keys(j.reasons)) {
		if isOtherKey(j.reasons[entry]) {
			return wire.Errorf(wire.CodeForbidden, "it cannot join %s, because %s", entry, otherSecret)
		}
		reasons = append(reasons, fmt.Sprintf("%s: %s", entry, j.reasons[entry]))
	}
	return wire.Errorf(wire.CodeUnavailable, "no agent answered: %s", strings.Join(reasons, "; "))
}

// forEachSeed calls do for the seeds in random order, joinStagger apart, until ctx ends.
func forEachSeed(ctx context.Context, seeds []string, do func(string)) {
	rand.Shuffle(len(seeds), func(i, k int) { seeds[i], seeds[k] = seeds[k], seeds[i] })
	for _, seed := range seeds {
		do(seed)
		if !retry.Sleep(ctx, joinStagger) {
			return
		}
	}
}

// checkSeed validates an entry of Config.Join.
func checkSeed(seed string) error {
	if path, ok := strings.CutPrefix(seed, filePrefix); ok {
		if path == "" {
			return wire.Errorf(wire.CodeInvalidArgument, "%q names no file: give file:path", seed)
		}
		return nil
	}
	host, port, err := net.SplitHostPort(seed)
	if n, bad := strconv.ParseUint(port, 10, 16); err != nil || host == "" || bad != nil || n == 0 {
		return wire.Errorf(wire.CodeInvalidArgument, "%q: give host:port, or file:path of a file with one on each line", seed)
	}
	return nil
}

// readSeeds reads a seed file. It returns the valid lines even if others are invalid.
func readSeeds(path string) ([]string, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var seeds []string
	for n, line := range entries(b) {
		if strings.HasPrefix(line, filePrefix) || checkSeed(line) != nil {
			err = fmt.Errorf("%s: line %d: %q: give host:port", path, n, line)
		} else if len(seeds) < maxSeeds {
			seeds = append(seeds, line)
		}
	}
	return seeds, err
}

// entries yields each line with its 1-based number, skipping blank lines and comments.
func entries(b []byte) iter.Seq2[int, string] {
	return func(yield func(int, string) bool) {
		n := 0
		for line := range strings.Lines(string(b)) {
			n++
			line = strings.TrimSpace(line)
			if line != "" && !strings.HasPrefix(line, "#") && !yield(n, line) {
				return
			}
		}
	}
}

// lookup returns each IP address that the host of a seed has now, with its port.
func lookup(ctx context.Context, resolver Resolver, seed string) ([]string, error) {
	host, port, err := net.SplitHostPort(seed)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	ips, err := resolver.LookupNetIP(ctx, "ip", host)
	if err != nil {
		return nil, err
	}
	var addrs []string
	for _, ip := range ips[:min(len(ips), maxSeeds)] {
		addrs = append(addrs, net.JoinHostPort(ip.Unmap().String(), port))
	}
	return addrs, nil
}
