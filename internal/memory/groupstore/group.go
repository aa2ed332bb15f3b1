package groupstore

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Limits of consumer groups.
const (
	// MaxKeepLast bounds Join.KeepLast.
	MaxKeepLast = 1_000_000
	// endBatch bounds the frames that one step releases, to about a millisecond of work.
	endBatch = 500
)

//go:embed group.lua
var groupScript string

//go:embed patterns.lua
var patternsScript string

//go:embed deliver.lua
var deliverScript string

//go:embed returned.lua
var returnedScript string

//go:embed member.lua
var memberScript string

const (
	FnAnnounce redismaster.Function = "group_announce"
	fnJoin     redismaster.Function = "group_join"
	FnAdopt    redismaster.Function = "group_adopt"
	fnAck      redismaster.Function = "group_ack"
	fnNack     redismaster.Function = "group_nack"
	fnLeave    redismaster.Function = "group_leave"
	fnExpire   redismaster.Function = "group_expire"
	fnEnd      redismaster.Function = "group_end"
	fnAssign   redismaster.Function = "group_assign"
	fnList     redismaster.Function = "group_list"
	fnRelieve  redismaster.Function = "group_relieve"
	fnSources  redismaster.Function = "group_sources"
	fnHistory  redismaster.Function = "group_history"
	fnExport   redismaster.Function = "group_export"
	fnImport   redismaster.Function = "group_import"
	fnRetire   redismaster.Function = "group_retire"
	fnRecord   redismaster.Function = "group_record"
)

// Mark uniquely identifies an announced frame within a cluster, even if its key is reused.
// Later frames have higher marks.
type Mark string

// Announced returns the time of the announcement, by the clock of the Redis master.
func (m Mark) Announced() time.Time {
	micros, _ := strconv.ParseInt(string(m), 10, 64)
	return time.UnixMicro(micros)
}

// Announcement describes a new frame to the consumer groups of its source.
type Announcement struct {
	Frame wire.FrameKey
	// Time is the capture time. It defaults to the time of the announcement.
	Time  time.Time
	Sizes []string
	// Guessed means that Sizes lists candidates. Only those that exist are announced.
	Guessed bool
	// Format names the data's format if it cannot be detected. It must not contain spaces.
	Format string
	// Meta is optional JSON metadata from the writer.
	Meta json.RawMessage
}

// Announce queues frames for the groups of their sources and returns how many it queued.
// It skips deleted and already announced frames, so it is idempotent. Each frame's count
// must include one reference for all groups together.
func (st Store) Announce(ctx context.Context, frames []Announcement) (int, error) {
	args := make([]string, 0, 4*len(frames))
	for _, f := range frames {
		args = append(args, AnnounceArgs(f)...)
	}
	return st.announce(ctx, FnAnnounce, args)
}

// Adopt is like [Store.Announce], for frames that their writer stored without announcing
// them. A count below minCount(source) is assumed to lack the groups' reference, so all its
// existing references are kept.
func (st Store) Adopt(ctx context.Context, frames []Announcement, minCount func(wire.SourceID) int) (int, error) {
	args := make([]string, 0, 5*len(frames))
	for _, f := range frames {
		args = append(append(args, strconv.Itoa(minCount(f.Frame.Source()))), AnnounceArgs(f)...)
	}
	return st.announce(ctx, FnAdopt, args)
}

func (st Store) announce(ctx context.Context, f redismaster.Function, args []string) (int, error) {
	reply, err := st.call(ctx, f, args)
	n := 0
	results, _ := reply.([]any)
	for _, r := range results {
		if r == int64(1) {
			n++
		}
	}
	return n, err
}

// Consumer names one consumer of a group.
type Consumer struct {
	Group wire.GroupName
	ID    string // globally unique; letters and digits
	// Session is optional and identifies one connection of the consumer: letters and digits.
	// Join.Info must be an object that has it as "session". The session that joined last
	// supersedes the others; see ErrSuperseded.
	Session string
}

// ErrSuperseded is returned, together with ErrUnavailable, when a consumer has joined with
// a newer session. The former session can only acknowledge frames.
var ErrSuperseded = errors.New("the consumer has a newer connection")

// Join holds the arguments of [Store.JoinGroup].
type Join struct {
	Consumer
	// KeepLast is how many frames of a source may wait for the group (1 to
	// MaxKeepLast); the oldest are dropped.
	KeepLast int
	// Spread lets several consumers have frames of one source at the same time.
	Spread bool
	// For is the time until the consumer expires unless it is renewed.
	For time.Duration
	// Last is the number of frames to deliver from each source's history, or FromStart.
	Last    int
	Info    json.RawMessage // see GroupState.Consumers
	Sources []wire.SourceID
	// Born is Joined.Born of the session's previous call, and empty for its first. Resumed
	// means that an earlier session had joined. If either shows that the group was lost, the
	// next frame of each source has Delivery.Restarted.
	Born    string
	Resumed bool
}

// FromStart is the value of Join.Last for a source that was mapped after the consumer
// started. The group begins with the source's history, and earlier frames count as
// dropped.
const FromStart = -1

// Joined is the result of JoinGroup.
type Joined struct {
	Born      string // changes when a group with the same name is recreated
	Created   bool   // this call created the group
	Restarted bool   // the group had ended because it had no consumer
	Entered   bool   // the consumer is a new member
	Moving    bool   // sources are held back; see CopyGroups
	Empty     bool   // the group has no source

	Waiting    bool   // frames wait for the consumer
	Consumers  int    // how many the group has
	First      bool   // no other consumer has a lower ID
	Generation string // see GroupState
}

// JoinGroup adds a consumer to a group, creating the group if necessary. The group
// receives all frames of the sources that are announced from then on. Calling it again
// renews the consumer and adds new sources.
//
// Errors: ErrConflict (the group is in use with a different KeepLast or Spread),
// ErrUnavailable (the group is being removed), ErrSuperseded.
func (st Store) JoinGroup(ctx context.Context, j Join) (Joined, error) {
	return st.join(ctx, j, redismaster.Bool(j.Resumed))
}

// JoinGroupLate is like [Store.JoinGroup], for a session that is already running. Its first call on
// a cluster yields to a session whose Info has a higher "opened_us". It ignores Resumed.
func (st Store) JoinGroupLate(ctx context.Context, j Join) (Joined, error) {
	return st.join(ctx, j, "2")
}

func (st Store) join(ctx context.Context, j Join, arrival string) (Joined, error) {
	args := []string{string(j.Group), j.ID, strconv.Itoa(j.KeepLast), redismaster.Bool(j.Spread), redismaster.Milliseconds(j.For), strconv.Itoa(j.Last), string(j.Info), j.Born, arrival}
	for _, s := range j.Sources {
		args = append(args, string(s))
	}
	reply, err := st.call(ctx, fnJoin, args)
	f := redismaster.Strings(reply)
	if err != nil || len(f) != 10 {
		return Joined{}, cmp.Or(err, resp.ErrProtocol)
	}
	consumers, _ := strconv.Atoi(f[7])
	return Joined{
		Born: f[0], Created: f[1] == "1", Restarted: f[2] == "1", Entered: f[3] == "1", Moving: f[4] == "1", Empty: f[5] == "1",
		Waiting: f[6] == "1", Consumers: consumers, First: f[8] == "1", Generation: f[9],
	}, nil
}

// GroupsKey returns the key of the Redis hash that lists a source's groups.
func GroupsKey(source wire.SourceID) string { return "framedb:groups:" + string(source) }

// WaitingKey returns the key of the Redis list of a source's frames that wait for a group,
// oldest first. For an empty group name, the list is the source's history. Use
// [ParseEntry] on its elements.
func WaitingKey(g wire.GroupName, source wire.SourceID) string {
	return "framedb:waiting:" + string(g) + ":" + string(source)
}

// LeaveGroup removes a consumer, immediately returns its frames to the group and reports
// their number. It does nothing for a session that was superseded.
func (st Store) LeaveGroup(ctx context.Context, m Consumer) (int, error) {
	return st.number(ctx, fnLeave, []string{string(m.Group), m.ID, m.Session})
}

// ExpireConsumer removes one consumer that was not renewed in time. It returns the
// consumer and the number of frames it held. The ID is empty if none has expired.
func (st Store) ExpireConsumer(ctx context.Context) (m Consumer, held int, err error) {
	reply, err := st.call(ctx, fnExpire, nil)
	if answer, _ := reply.([]any); len(answer) == 3 {
		g, _ := answer[0].(string)
		m.ID, _ = answer[1].(string)
		n, _ := answer[2].(int64)
		m.Group, held = wire.GroupName(g), int(n)
	}
	return m, held, err
}

// EndGroup performs one step in removing a group that has had no consumer for too long. It
// returns the group, or "" if none is due, and whether more steps are needed.
func (st Store) EndGroup(ctx context.Context) (g wire.GroupName, more bool, err error) {
	reply, err := st.call(ctx, fnEnd, []string{strconv.Itoa(endBatch)})
	if answer, _ := reply.([]any); len(answer) == 2 {
		name, _ := answer[0].(string)
		g, more = wire.GroupName(name), answer[1] == int64(1)
	}
	return g, more, err
}

// ReadyChannel returns the pub/sub channel that signals waiting frames to the consumer. If
// the ID is empty, the channel signals the frames of unassigned sources and of groups that
// use Join.Spread.
func (c Consumer) ReadyChannel() string { return "framedb:ready:" + string(c.Group) + ":" + c.ID }
