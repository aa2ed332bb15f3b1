package raftstore

import (
	"crypto/sha256"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/hashicorp/raft"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/peer"
	"github.com/framedb/framedb/raftstore/raftterm"
	"github.com/framedb/framedb/raftstore/state"
)

// currentTermKey is Raft's key for its term in the stable store.
const currentTermKey = "CurrentTerm"

// RecoverConfig holds the arguments of Recover.
type RecoverConfig struct {
	// Dir is the Config.Dir of a stopped agent.
	Dir string
	// Servers is the new configuration. It must include Dir's agent and at least one voter.
	// Only Name, Address and Voter are used.
	Servers []wire.RaftServer
	// Lost declares that former voters missing from Servers are permanently lost. From then
	// on, every agent not recovered with this list belongs to a different cluster and can join
	// only with an empty directory. If a majority of the old voters returns, they continue as
	// that other cluster.
	Lost   bool
	Logger *slog.Logger // nil logs nothing
}

// Recovery is the result of Recover.
type Recovery struct {
	Node          wire.NodeName     // the agent that Dir belongs to
	Before, After []wire.RaftServer // in Raft's order; Alive and Leader are not known
	// Term and Index identify the last entry. The most up-to-date agent has the highest term,
	// and then the highest index.
	Term, Index uint64
	// Cluster is the cluster's name after recovery. It must match on all recovered agents.
	Cluster string
}

// Recover rewrites Raft's configuration in Dir offline. Use it when most voters are
// permanently lost, or when all addresses have changed and gossip cannot supply the new
// ones. Stop all agents, call Recover with the same list for each listed agent, then start
// them. Recover is idempotent.
//
// Recover is unsafe in general. All agents take over the entries of the next leader, even
// those that never reached a majority. Acknowledged writes that this leader lacks are gone.
//
// Errors: ErrInvalidArgument (Field says which part), ErrConflict (an agent
// runs on Dir, or voters would be left out or outvoted without Lost), ErrNotFound (there is
// nothing in Dir to recover), ErrDiskFull; anything else is a damaged Dir.
func Recover(cfg RecoverConfig) (_ Recovery, err error) {
	if err := cfg.validate(); err != nil {
		return Recovery{}, err
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if _, err := os.Stat(filepath.Join(cfg.Dir, logDir)); err != nil {
		return Recovery{}, wire.InField("dir", wire.Errorf(wire.CodeNotFound, "%v: give the directory of an agent's Raft log", err))
	}
	logs, err := openLogStore(cfg.Dir, "", func(time.Duration) {})
	if err != nil {
		return Recovery{}, err
	}
	defer func() { err = errors.Join(err, logs.close()) }()
	r := recovery{cfg: cfg, logs: logs, log: &raftLogger{log: cfg.Logger}}
	if r.snaps, err = openSnapshots(logs, r.log); err != nil {
		return Recovery{}, err
	}
	_, r.trans = raft.NewInmemTransport("")
	return r.run()
}

func (c *RecoverConfig) validate() error {
	seen := map[wire.NodeName]bool{}
	for _, s := range c.Servers {
		if err := s.Name.Validate(); err != nil {
			return wire.InField("servers", err)
		}
		if _, _, err := net.SplitHostPort(s.Address); err != nil {
			return wire.InField("servers", wire.Errorf(wire.CodeInvalidArgument, "%q of %s is not a host:port address: %v", s.Address, s.Name, err))
		}
		if seen[s.Name] {
			return wire.InField("servers", wire.Errorf(wire.CodeInvalidArgument, "%q is listed twice: name each agent once", s.Name))
		}
		seen[s.Name] = true
	}
	if votersAmong(c.Servers) == 0 {
		return wire.InField("servers", wire.Errorf(wire.CodeInvalidArgument, "there is no voter: name at least one voter"))
	}
	return nil
}

// recovery holds the state of one call to Recover.
type recovery struct {
	cfg   RecoverConfig
	logs  *logStore
	snaps *snapshots
	trans raft.Transport
	log   *raftLogger
}

func (r *recovery) run() (Recovery, error) {
	deploymentID := r.logs.record()
	done, err := r.readLastEntry()
	if err != nil {
		return Recovery{}, err
	}
	if err := r.check(done); err != nil {
		return Recovery{}, err
	}
	after := r.recordAfterRecovery(deploymentID)
	after.RecoveredAt = done.Index
	if err := raft.RecoverCluster(r.raftConfig(), fsm{state.New()}, r.logs, r.logs, r.snaps, r.trans, r.configuration()); err != nil {
		return Recovery{}, fmt.Errorf("recover %s: %w", r.cfg.Dir, explainWriteError(r.logs.dir, err))
	}
	// Store the record last, so that a retry after a failure has the same result.
	if err := r.store(after); err != nil {
		return Recovery{}, err
	}
	done.After, done.Cluster = r.cfg.Servers, after.Cluster
	return done, nil
}

// store stores the record. A voter of a new cluster also skips the terms that the former one may have
// used without it. Otherwise it could write an entry with the index and the term of another
// survivor's entry, and Raft would take their logs for equal.
func (r *recovery) store(after record) error {
	term, err := r.logs.GetUint64([]byte(currentTermKey))
	if err != nil {
		return err
	}

	isNewCluster := len(after.Former) > len(r.logs.record().Former)
	if isNewCluster && r.lists(r.logs.node(), true) {
		term = (raftterm.Recoveries(term) + 1) * raftterm.Step
	}

	return r.logs.updateMetadata(func(m *nodeMetadata) {
		m.Belongs = after
		m.set(currentTermKey, binary.BigEndian.AppendUint64(nil, term))
	})
}

func (r *recovery) raftConfig() *raft.Config { return raftConfig(r.logs.node(), r.log) }

// readLastEntry reads the last entry and the current configuration.
func (r *recovery) readLastEntry() (Recovery, error) {
	found := Recovery{Node: r.logs.node()}
	last, err := r.logs.LastIndex()
	if err != nil {
		return Recovery{}, err
	}
	shots, err := r.snaps.List()
	if err != nil {
		return Recovery{}, fmt.Errorf("look for snapshots: %w", err)
	}
	switch {
	case len(shots) > 0 && shots[0].Index >= last: // a crash may have left a shorter log beside it
		found.Term, found.Index = shots[0].Term, shots[0].Index
	case last > 0:
		var entry raft.Log
		if err := r.logs.GetLog(last, &entry); err != nil {
			return Recovery{}, err
		}
		found.Term, found.Index = entry.Term, entry.Index
	default:
		return Recovery{}, wire.InField("dir", wire.Errorf(wire.CodeNotFound, "agent %q has no data: start it with an empty directory, and it joins by itself", r.logs.node()))
	}
	before, err := r.configurationBefore()
	if err != nil {
		return Recovery{}, err
	}
	for _, s := range before.Servers {
		_, addr := peer.SplitAddress(s.Address)
		found.Before = append(found.Before, wire.RaftServer{Name: wire.NodeName(s.ID), Address: addr, Voter: s.Suffrage == raft.Voter})
	}
	return found, nil
}

// configurationBefore returns Raft's latest configuration. Raft panics on a damaged entry.
func (r *recovery) configurationBefore() (_ raft.Configuration, err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("read %s: %v", r.cfg.Dir, p)
		}
	}()
	return raft.GetConfiguration(r.raftConfig(), fsm{state.New()}, r.logs, r.logs, r.snaps, r.trans)
}

// lists reports whether the new configuration has an agent. With voter, that agent must also vote.
func (r *recovery) lists(name wire.NodeName, voter bool) bool {
	return slices.ContainsFunc(r.cfg.Servers, func(s wire.RaftServer) bool { return s.Name == name && (s.Voter || !voter) })
}

// check rejects a list that omits this agent. Without Lost, every majority of the new voters must
// also share an agent with every majority of the former ones.
func (r *recovery) check(result Recovery) error {
	if !r.lists(result.Node, false) {
		return wire.InField("servers", wire.Errorf(wire.CodeInvalidArgument, "this directory belongs to agent %q, which is not listed: add it, or recover the directories of the listed agents", result.Node))
	}
	if r.cfg.Lost {
		return nil
	}

	for _, s := range result.Before {
		if s.Voter && !r.lists(s.Name, true) {
			return wire.InField("servers", wire.Errorf(wire.CodeConflict, "agent %q is a voter: list it as a voter, or pass --lost if it is lost for good", s.Name))
		}
	}

	former, now := votersAmong(result.Before), votersAmong(r.cfg.Servers)
	if majority(former)+majority(now) <= now {
		return wire.InField("servers", wire.Errorf(wire.CodeConflict,
			"%d voters could elect a leader that lacks the changes of the former %d: list the new ones with --reader, "+
				"and the leader promotes them; or pass --lost on all nodes", now, former))
	}

	return nil
}

func votersAmong(servers []wire.RaftServer) (count int) {
	for _, s := range servers {
		if s.Voter {
			count++
		}
	}

	return count
}

func (r *recovery) configuration() raft.Configuration {
	var c raft.Configuration
	for _, s := range r.cfg.Servers {
		suffrage := raft.Nonvoter
		if s.Voter {
			suffrage = raft.Voter
		}
		c.Servers = append(c.Servers, raft.Server{
			Suffrage: suffrage, ID: raft.ServerID(s.Name), Address: peer.Address(s.Name, s.Address),
		})
	}
	return c
}

// recordAfterRecovery returns the record after recovery. With Lost, the cluster gets a new name,
// because returning voters could otherwise elect one of themselves as its leader. All
// listed agents derive the same name, and a retry does not change it.
func (r *recovery) recordAfterRecovery(before record) record {
	after := before.join(before.deploymentID())
	after.Superseded = ""
	if !r.cfg.Lost {
		return after
	}
	servers := slices.Clone(r.cfg.Servers)
	slices.SortFunc(servers, func(a, b wire.RaftServer) int { return compareNames(a.Name, b.Name) })
	list := ""
	for _, s := range servers {
		list += fmt.Sprintf(" %s %v", s.Name, s.Voter)
	}
	if before.Recovered == list && r.logs.isEmpty() {
		return after // Raft has not run since the last recovery
	}
	after.Former = append(slices.Clip(before.Former), before.deploymentID())
	sum := sha256.Sum256([]byte(before.deploymentID() + list))
	after.Recovered, after.Cluster = list, base32.StdEncoding.EncodeToString(sum[:])[:26]
	return after
}
