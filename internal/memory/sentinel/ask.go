package sentinel

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/resp"
)

// maxReplyBytes bounds one string in a Sentinel's answer, in bytes.
const maxReplyBytes = 64 << 10

// Report is the answer of one Sentinel. Err is set if the query failed.
type Report struct {
	Sentinel wire.Endpoint
	Err      error
	Master   wire.Endpoint
	Epoch    uint64 // config-epoch of the master
	Quorum   int
	Flags    string // of the master: "master", "master,s_down,o_down", …
	Others   int    // other Sentinels it knows
	Replicas []Replica
	// The Sentinel's settings for the master, the first two in milliseconds.
	DownAfter       int64
	FailoverTimeout int64
	ParallelSyncs   int
	// InfoPeriod is how often the Sentinel reads INFO from the master and replicas, in
	// milliseconds. It is 0 before Redis 7.0. Only Ask returns it.
	InfoPeriod int64
	// Failover is the permission for SENTINEL FAILOVER.
	Failover Permission
	// InfoAge is the time since the Sentinel last read INFO from the master or a listed replica, by
	// its own clock. It is negative after that clock was set back.
	InfoAge time.Duration
}

// Replica is a replica as a Sentinel knows it.
type Replica struct {
	wire.Endpoint
	Down  bool // s_down, o_down or disconnected
	Flags string
	// Priority and Offset are the replica-priority and replication offset that the Sentinel
	// read up to InfoPeriod ago. The Sentinel promotes the replica with the lowest priority
	// other than 0. The highest offset breaks a tie.
	Priority int
	Offset   int64
}

// Ask queries all Sentinels in parallel and returns their full reports in the order of the
// endpoints. It takes at most a second. Err is ErrNotFound for a Sentinel that does not
// monitor the master, and ErrUnavailable for one that does not answer.
func (c *Client) Ask(ctx context.Context, sentinels []wire.Endpoint) []Report {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	byServer := map[wire.Endpoint]Report{}
	for _, r := range c.poll(ctx, sentinels, true).awaitRest() {
		byServer[r.Sentinel] = r
	}
	reports := make([]Report, len(sentinels))
	for i, s := range sentinels {
		r, answered := byServer[s]
		if !answered {
			r = Report{Sentinel: s, Err: unavailable("ask the Sentinel at "+addr(s), ctx.Err())}
		}
		reports[i] = r
	}
	return reports
}

// poll is one query of several Sentinels.
type poll struct {
	ctx     context.Context
	total   int
	pending int // answers still outstanding
	answers chan Report
}

// poll queries all Sentinels. Each query ends with ctx or after two stepTimeouts (dial and
// reply), even if nobody waits for it. Close waits for the goroutines.
func (c *Client) poll(ctx context.Context, sentinels []wire.Endpoint, replicas bool) *poll {
	p := &poll{ctx: ctx, total: len(sentinels), pending: len(sentinels), answers: make(chan Report, len(sentinels))}
	for _, s := range sentinels {
		cn, done, err := c.conns.acquire(c.target(s))
		if err != nil {
			p.answers <- Report{Sentinel: s, Err: err}
			continue
		}
		go func() {
			defer done()
			p.answers <- queryOne(ctx, cn, replicas)
		}()
	}
	return p
}

func (p *poll) outstanding() bool { return p.pending > 0 && p.ctx.Err() == nil }

// majority waits until more than half of the Sentinels have answered or all queries have
// ended, but at most grace after the first answer.
func (p *poll) majority() []Report {
	var reports []Report
	var late <-chan time.Time
	for responded := 0; p.pending > 0 && responded <= p.total/2; {
		select {
		case r := <-p.answers:
			p.pending--
			reports = append(reports, r)
			if r.Err == nil {
				responded++
				if late == nil {
					late = time.After(majorityGrace)
				}
			}
		case <-late:
			return reports
		case <-p.ctx.Done():
			return append(reports, Report{Err: unavailable("ask the Sentinels", p.ctx.Err())})
		}
	}
	return reports
}

// awaitRest waits for the remaining answers until ctx ends.
func (p *poll) awaitRest() []Report {
	var reports []Report
	for p.pending > 0 {
		select {
		case r := <-p.answers:
			p.pending--
			reports = append(reports, r)
		case <-p.ctx.Done():
			return reports
		}
	}
	return reports
}

func queryOne(ctx context.Context, cn *conn, replicas bool) Report {
	r := Report{Sentinel: cn.server}
	var address, master, list, timers, permission any
	err := cn.use(ctx, func(c *resp.Conn) error {
		// Query the address separately: during a failover SENTINEL MASTER shows the old address
		// with the new epoch.
		c.Command("SENTINEL", "GET-MASTER-ADDR-BY-NAME", wire.MasterName)
		c.Command("SENTINEL", "MASTER", wire.MasterName)
		questions := []*any{&address, &master}
		if replicas {
			c.Command("SENTINEL", "REPLICAS", wire.MasterName)
			c.Command("SENTINEL", "DEBUG")
			c.Command("ACL", "DRYRUN", sharedUser, "SENTINEL", "FAILOVER", wire.MasterName)
			questions = append(questions, &list, &timers, &permission)
		}
		if err := c.Flush(); err != nil {
			return err
		}
		var refused error
		for _, q := range questions {
			var err error
			if *q, err = c.Reply(maxReplyBytes); broken(err) {
				return err
			} else if err != nil && q != &timers && q != &permission { // both need Redis 7.0
				refused = err
			}
		}
		return refused
	})
	switch {
	case address == nil && resp.CodeOf(err) == "ERR":
		r.Err = wire.Errorf(wire.CodeNotFound, "the Sentinel at %s knows no %s", addr(r.Sentinel), wire.MasterName)
	case err != nil:
		r.Err = unavailable("ask the Sentinel at "+addr(r.Sentinel), err)
	default:
		r.fill(address, resp.Map(master), list)
		r.InfoPeriod, _ = strconv.ParseInt(resp.Map(timers)["INFO-PERIOD"], 10, 64)
		r.Failover = permissionOf(permission)
	}
	return r
}

func (r *Report) fill(address any, master map[string]string, replicas any) {
	at, _ := address.([]any)
	if len(at) != 2 {
		r.Err = wire.Errorf(wire.CodeUnavailable, "the Sentinel at %s gives an address of %d parts", addr(r.Sentinel), len(at))
		return
	}
	r.Master = endpoint(at[0], at[1])
	r.Epoch, _ = strconv.ParseUint(master["config-epoch"], 10, 64)
	r.Quorum, _ = strconv.Atoi(master["quorum"])
	r.Others, _ = strconv.Atoi(master["num-other-sentinels"])
	r.Flags = master["flags"]
	r.DownAfter, _ = strconv.ParseInt(master["down-after-milliseconds"], 10, 64)
	r.FailoverTimeout, _ = strconv.ParseInt(master["failover-timeout"], 10, 64)
	r.ParallelSyncs, _ = strconv.Atoi(master["parallel-syncs"])
	r.InfoAge = infoAge(master)
	list, _ := replicas.([]any)
	for _, item := range list {
		m := resp.Map(item)
		r.InfoAge = min(r.InfoAge, infoAge(m))
		priority, _ := strconv.Atoi(m["slave-priority"])
		offset, _ := strconv.ParseInt(m["slave-repl-offset"], 10, 64)
		r.Replicas = append(r.Replicas, Replica{
			Endpoint: endpoint(m["ip"], m["port"]),
			Down:     isDown(m["flags"]),
			Flags:    m["flags"],
			Priority: priority,
			Offset:   offset,
		})
	}
}

func infoAge(server map[string]string) time.Duration {
	milliseconds, _ := strconv.ParseInt(server["info-refresh"], 10, 64)
	return time.Duration(milliseconds) * time.Millisecond
}

func endpoint(host, port any) wire.Endpoint {
	h, _ := host.(string)
	digits, _ := port.(string)
	p, _ := strconv.Atoi(digits)
	return wire.Endpoint{Host: h, Port: p}
}

func isDown(flags string) bool {
	for flag := range strings.SplitSeq(flags, ",") {
		switch flag {
		case "s_down", "o_down", "disconnected":
			return true
		}
	}
	return false
}
