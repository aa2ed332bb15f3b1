package memory

import (
	"errors"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/sentinel"
)

// requestHandover asks for another master; from is empty unless the request was accepted in
// an earlier round.
func requestHandover(to, from wire.FrameDBID) func(*Input) {
	return func(in *Input) { in.Handover = &Handover{To: to, From: from} }
}

// excludeAllBut gives every replica but one the priority 0, and lets the Sentinels
// know it.
func excludeAllBut(in *Input, nextMaster int) {
	for i := range in.Seen.Members {
		if m := &in.Seen.Members[i]; i != nextMaster && m.Info.Role == wire.RoleReplica {
			m.Info.Settings.Priority = 0
		}
	}
	in.Seen.introduce()
}

func TestPlanHandsOverMasterOnRequest(t *testing.T) {
	t.Parallel()
	run(t, []planCase{
		{"to any member", 3, requestHandover("", ""), "failover(3 of h:6000)", ""},
		{"to any member that is in sync", 3, func(in *Input) {
			requestHandover("", "")(in)
			in.Seen.Members[2].Info.Syncing = true
		}, "config(2,replica-priority=0)", "1 of 3 members is syncing"},
		{"to one member, when Sentinel has read that it is the only choice", 3, requestHandover("x-redis-node-2", ""), "config(1,replica-priority=0)", ""},
		{"to one member", 3, func(in *Input) {
			requestHandover("x-redis-node-2", "x-redis-node-0")(in)
			excludeAllBut(in, 2)
		}, "failover(3 of h:6000)", ""},
		{"from whoever is master now", 3, func(in *Input) {
			promote(in, 1)
			requestHandover("x-redis-node-2", "x-redis-node-0")(in)
			excludeAllBut(in, 2)
		}, "failover(3 of h:6001)", ""},
		{"all may become master again afterwards", 3, func(in *Input) {
			promote(in, 2)
			requestHandover("x-redis-node-2", "x-redis-node-0")(in)
			in.Seen.Members[1].Info.Settings.Priority = 0
			in.Seen.introduce()
		}, "config(1,replica-priority=100)", ""},
	})
}

// terminating marks a member whose pod is being deleted.
func terminating(in *Input, ordinal int) {
	m := &in.Seen.Members[ordinal]
	m.Redis.Ending, m.Sentinel.Ending = true, true
}

func TestPlanHandsOverBeforeMasterStops(t *testing.T) {
	t.Parallel()
	const deleted = "the pod of member"
	run(t, []planCase{
		{"not through a new Sentinel that has yet to learn the epoch", 3, func(in *Input) {
			terminating(in, 0)
			in.Seen.Members[1].Says.Epoch = 0
		}, "config(0,replica-priority=0) failover(1 of h:6000)", deleted},
		{"through the Sentinels that stay", 3, func(in *Input) { terminating(in, 0) }, "config(0,replica-priority=0) failover(2 of h:6000)", deleted},
		{"not to a replica that ends too", 3, func(in *Input) {
			terminating(in, 0)
			terminating(in, 1)
		}, "config(0,replica-priority=0) config(1,replica-priority=0)", deleted},
		{"no other member restarts meanwhile", 3, func(in *Input) {
			terminating(in, 1)
			lostSocket(in, 2)
		}, "config(1,replica-priority=0)", deleted},
	})
}

// supersede has Sentinel 1 name member 1 in a newer epoch, while member 0 still
// takes writes.
func supersede(in *Input) {
	in.Past.Reign = Reign{redisAt(0), 3}
	in.Seen.Members[1].Info.Role = wire.RoleMaster
	in.Seen.Members[1].Says.Master, in.Seen.Members[1].Says.Epoch = redisAt(1), 4
}

func TestPlanDemotesReplacedMaster(t *testing.T) {
	t.Parallel()
	const disagree = "the Sentinels do not agree on who is master"
	run(t, []planCase{
		{"a master that was replaced and does not know it", 3, supersede, "follow(0,1)", disagree},
		{"not before its successor says that it is master", 3, func(in *Input) {
			supersede(in)
			in.Seen.Members[1].Info.Role = wire.RoleReplica
		}, "", disagree},
		{"not when its successor is silent", 3, func(in *Input) {
			supersede(in)
			in.Seen.Members[1].InfoErr = errUnobserved
		}, "", "member x-redis-node-1 does not answer"},
		{"not the newer of two masters, when only an older Sentinel answers", 3, func(in *Input) {
			supersede(in)
			in.Past.Reign = Reign{redisAt(1), 4}
			in.Seen.Members[1].Says = sentinel.Report{Err: errUnobserved}
		}, "", "the Sentinel of x-redis-node-1 on h:7001 cannot be reached"},
		{"not while a Sentinel is silent that may know better", 3, func(in *Input) {
			supersede(in)
			in.Seen.Members[2].Says = sentinel.Report{Err: errUnobserved}
		}, "", disagree},
		{"not a master that nobody saw in office", 3, func(in *Input) {
			supersede(in)
			in.Past.Reign = Reign{}
		}, "", disagree},
	})
}

func TestPlanDemotesAMasterThatHasNothingToLose(t *testing.T) {
	t.Parallel()
	const disagree = "the Sentinels do not agree on who is master"
	handedOver := func(change func(old, successor *Info)) func(*Input) {
		return func(in *Input) {
			supersede(in)
			in.Past.Reign = Reign{}
			in.Seen.Members[2].Says = sentinel.Report{Err: errUnobserved}

			old, successor := &in.Seen.Members[0].Info, &in.Seen.Members[1].Info
			old.Origin, old.Offset = Origin{ReplID: "first"}, 500
			successor.Origin, successor.firstOwnOffset = Origin{ReplID: "second", FormerReplID: "first"}, 501
			change(old, successor)
		}
	}

	run(t, []planCase{
		{"by a new owner, while a Sentinel is silent", 3, handedOver(func(_, _ *Info) {}), "follow(0,1)", disagree},
		{"not after a further write", 3, handedOver(func(old, _ *Info) { old.Offset++ }), "", disagree},
		{"not with another history", 3, handedOver(func(old, _ *Info) { old.Origin.ReplID = "third" }), "", disagree},
		{"not twice", 3, handedOver(func(old, _ *Info) { old.Role = wire.RoleReplica }), "", disagree},
		{"not to a replica", 3, handedOver(func(_, successor *Info) { successor.Role = wire.RoleReplica }), "", disagree},
	})
}

func TestMasterTenureLastsUntilOldMasterFollows(t *testing.T) {
	t.Parallel()
	in := healthy(3)
	if got := MakePlan(*in).Reign; got != (Reign{redisAt(0), 3}) {
		t.Errorf("reign is %v", got)
	}
	supersede(in)
	if got := MakePlan(*in).Reign; got != in.Past.Reign {
		t.Errorf("reign is %v while the old master takes writes", got)
	}
	in.Seen.Members[0].Info.Role = wire.RoleReplica
	if got := MakePlan(*in).Reign; got != (Reign{redisAt(1), 4}) {
		t.Errorf("reign is %v after the old master follows", got)
	}
}

func TestHandoverRequestIsAcceptedOrRefused(t *testing.T) {
	t.Parallel()
	cases := []struct {
		name   string
		n      int
		setup  func(*Input)
		over   bool
		code   wire.Code // empty when it is not refused
		report string
	}{
		{"begins", 3, requestHandover("", ""), false, "", ""},
		{"goes on", 3, requestHandover("", "x-redis-node-0"), false, "", ""},
		{"to the master itself", 3, requestHandover("x-redis-node-0", ""), true, "", ""},
		{"another is master", 3, func(in *Input) { promote(in, 1); requestHandover("", "x-redis-node-0")(in) }, true, "", ""},
		{"another than asked for is master", 3, func(in *Input) { promote(in, 1); requestHandover("x-redis-node-2", "x-redis-node-0")(in) }, false, "", ""},
		{"the old master still takes writes", 3, func(in *Input) {
			promote(in, 1)
			requestHandover("", "x-redis-node-0")(in)
			in.Past.Reign = Reign{redisAt(0), 2}
			in.Seen.Members[0].Info.Role = wire.RoleMaster
		}, false, "", ""},
		{"one member", 1, requestHandover("", ""), true, wire.CodeConflict, "framedb cluster scale x --replicas 2"},
		{"no such member", 3, requestHandover("y", ""), true, wire.CodeInvalidArgument, "x-redis-node-0, x-redis-node-1, x-redis-node-2"},
		{"a member that leaves", 3, func(in *Input) { shrink(in, 2); requestHandover("x-redis-node-2", "")(in) }, true, wire.CodeInvalidArgument, "give one of"},
		{"a member that is not in sync", 3, func(in *Input) {
			requestHandover("x-redis-node-2", "")(in)
			in.Seen.Members[2].Info.Syncing = true
		}, true, wire.CodeConflict, "it copies from the master; try again when"},
		{"nobody is in sync", 2, func(in *Input) { requestHandover("", "")(in); in.Seen.Members[1].Info.LinkUp = false }, true, wire.CodeConflict, "framedb cluster info x"},
		{"no agreed master", 3, func(in *Input) { requestHandover("", "")(in); in.Seen.Members[2].Says.Master = redisAt(2) }, true, wire.CodeUnavailable, "framedb cluster info x"},
		{"nothing is seen", 3, func(in *Input) { requestHandover("", "")(in); in.Seen.Err = errUnobserved }, true, wire.CodeUnavailable, errUnobserved.Error()},
	}
	for _, c := range cases {
		in := healthy(c.n)
		c.setup(in)
		d := MakePlan(*in).Handover
		if d.Over != c.over || (d.Err != nil) != (c.code != "") {
			t.Errorf("%s: %+v", c.name, d)
		}
		if d.Err != nil && (!errors.Is(d.Err, &wire.Error{Code: c.code}) || !strings.Contains(d.Err.Error(), c.report)) {
			t.Errorf("%s: %s %q, want %s with %q", c.name, wire.AsError(d.Err).Code, d.Err, c.code, c.report)
		}
	}
}
