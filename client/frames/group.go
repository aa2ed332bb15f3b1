package frames

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/internal/resp"
	"github.com/framedb/framedb/client/wire"
)

// Bounds of consumer groups.
const (
	// MaxKeepLast bounds Join.KeepLast.
	MaxKeepLast = 1_000_000
	// endAtOnce bounds the frames that one step ends: about a millisecond.
	endAtOnce = 500
)

//go:embed group.lua
var groupScript string

const (
	fnGroupAnnounce function = "group_announce"
	fnGroupJoin     function = "group_join"
	fnGroupAdopt    function = "group_adopt"
	fnGroupTake     function = "group_take"
	fnGroupAck      function = "group_ack"
	fnGroupNack     function = "group_nack"
	fnGroupLeave    function = "group_leave"
	fnGroupExpire   function = "group_expire"
	fnGroupEnd      function = "group_end"
	fnGroupAssign   function = "group_assign"
	fnGroupList     function = "group_list"
	fnGroupRelieve  function = "group_relieve"
	fnGroupSources  function = "group_sources"
	fnGroupHistory  function = "group_history"
	fnGroupExport   function = "group_export"
	fnGroupImport   function = "group_import"
	fnGroupArrive   function = "group_arrive"
	fnGroupRetire   function = "group_retire"
	fnGroupRecord   function = "group_record"
)

func groupFunctions() []function {
	return []function{fnGroupAnnounce, fnGroupJoin, fnGroupAdopt, fnGroupTake, fnGroupAck, fnGroupNack,
		fnGroupLeave, fnGroupExpire, fnGroupEnd, fnGroupAssign, fnGroupList, fnGroupRelieve,
		fnGroupSources, fnGroupHistory, fnGroupExport, fnGroupImport, fnGroupArrive, fnGroupRetire, fnGroupRecord}
}

// Mark tells the frames of a cluster apart: each announced frame has another one,
// also when its key was used before. Later frames have higher marks.
type Mark string

// Announced is when the frame with this mark was announced, by the clock of its Redis.
func (m Mark) Announced() time.Time {
	micros, _ := strconv.ParseInt(string(m), 10, 64)
	return time.UnixMicro(micros)
}

// Announcement tells the groups of a source of a new frame.
type Announcement struct {
	Frame wire.FrameKey
	// Time is when the frame was taken; zero is the time of the announcement.
	Time  time.Time
	Sizes []string
	// Guessed says that Sizes are those that the frame may have.
	Guessed bool
	// Format is that of the data, without spaces, where it does not tell by itself.
	Format string
	// Meta is JSON of the writer's own, or nil.
	Meta json.RawMessage
}

// Announce gives frames to the groups of their sources. It does nothing for a
// frame that is gone or was announced before, so it may be repeated, by anybody.
// The frame's count must have one use for all groups together. Returns how many
// were announced.
//
// Errors: as for any call.
func (c *Cluster) Announce(ctx context.Context, frames []Announcement) (int, error) {
	args := make([]string, 0, 4*len(frames))
	for _, f := range frames {
		args = append(args, f.args()...)
	}
	return c.announce(ctx, fnGroupAnnounce, args)
}

// Adopt is Announce for frames whose writers only stored them. A frame whose count is
// below least(source) was written without the groups' use, so it keeps the uses that it has.
func (c *Cluster) Adopt(ctx context.Context, frames []Announcement, least func(wire.SourceID) int) (int, error) {
	args := make([]string, 0, 5*len(frames))
	for _, f := range frames {
		args = append(append(args, strconv.Itoa(least(f.Frame.Source()))), f.args()...)
	}
	return c.announce(ctx, fnGroupAdopt, args)
}

func (c *Cluster) announce(ctx context.Context, f function, args []string) (int, error) {
	reply, err := c.run(ctx, f, true, nil, args)
	n := 0
	results, _ := reply.([]any)
	for _, r := range results {
		if r == int64(1) {
			n++
		}
	}
	return n, err
}

func (a Announcement) args() []string {
	at := "0"
	if !a.Time.IsZero() {
		at = strconv.FormatInt(max(0, a.Time.UnixMilli()), 10)
	}
	sizes := strings.Join(a.Sizes, ",")
	if a.Guessed {
		sizes = "?" + sizes
	}
	return []string{a.Frame.String(), at, sizes, a.Format + " " + string(a.Meta)}
}

// Consumer names one consumer of a group.
type Consumer struct {
	Group wire.GroupName
	ID    string // unique among all; letters and digits
}

// Join is what a consumer asks for when it joins its group.
type Join struct {
	Consumer
	// KeepLast is how many frames of a source may wait for the group (1 to
	// MaxKeepLast); the oldest are dropped.
	KeepLast int
	// Spread lets several consumers have frames of one source at the same time.
	Spread bool
	// For is how long the consumer lasts unless it is renewed.
	For time.Duration
	// Last is how many frames of its history a source begins with, or FromStart.
	Last    int
	Info    json.RawMessage // see GroupState.Consumers
	Sources []wire.SourceID
}

// FromStart, as Join.Last, is for a source that was mapped after the consumer started. The
// group begins with the source's history, and earlier frames count as dropped.
const FromStart = -1

// Joined is the result of JoinGroup.
type Joined struct {
	Born      string // differs for each group that is made anew under the same name
	Created   bool   // this call made the group
	Restarted bool   // the group had ended because it had no consumer
	Entered   bool   // the consumer was no member before
	Moving    bool   // sources are held back; see CopyGroups
	Empty     bool   // the group has no source
}

// JoinGroup makes a consumer and, if need be, its group, which gets all frames of
// the sources that are announced from now on. Called again, it renews the consumer
// and adds sources.
//
// Errors: ErrConflict (others use the group with another KeepLast or Spread),
// ErrUnavailable (the group is being ended), and as for any call.
func (c *Cluster) JoinGroup(ctx context.Context, j Join) (Joined, error) {
	args := []string{string(j.Group), j.ID, strconv.Itoa(j.KeepLast), flag(j.Spread), inMilliseconds(j.For), strconv.Itoa(j.Last), string(j.Info)}
	for _, s := range j.Sources {
		args = append(args, string(s))
	}
	reply, err := c.run(ctx, fnGroupJoin, true, nil, args)
	f := texts(reply)
	if err != nil || len(f) != 6 {
		return Joined{}, cmp.Or(err, resp.ErrProtocol)
	}
	return Joined{Born: f[0], Created: f[1] == "1", Restarted: f[2] == "1", Entered: f[3] == "1", Moving: f[4] == "1", Empty: f[5] == "1"}, nil
}

func flag(b bool) string {
	if b {
		return "1"
	}
	return "0"
}

// Delivery is a frame that a consumer was given.
type Delivery struct {
	Mark       Mark
	Frame      wire.FrameKey
	Time       time.Time
	Sizes      []string
	Format     string // as announced
	Meta       json.RawMessage
	Dropped    int64 // frames of the source that the group did not get before it
	Deliveries int   // with this one
}

// TakeFrames gives a consumer up to n frames that wait, without waiting itself.
// The consumer may hold at most so many, with these. Those in done it acknowledges
// first, also when the call ends with one of the first two errors.
//
// Errors: ErrNotFound (there is no such consumer: it expired, or Redis came back
// empty), ErrTooLarge (it would hold more than most), ErrOutcomeUnknown (it may
// hold frames that it does not know of: see ReturnOthers), and as for any call.
func (c *Cluster) TakeFrames(ctx context.Context, m Consumer, n, most int, done ...Mark) ([]Delivery, error) {
	args := withMarks([]string{string(m.Group), m.ID, strconv.Itoa(n), strconv.Itoa(most)}, done)
	reply, err := c.run(ctx, fnGroupTake, false, nil, args)
	if err != nil {
		return nil, err
	}
	return parseEntries(reply)
}

func parseEntries(reply any) ([]Delivery, error) {
	entries, _ := reply.([]any)
	taken := make([]Delivery, 0, len(entries))
	for _, e := range entries {
		text, _ := e.(string)
		d, err := ParseEntry(text)
		if err != nil {
			return taken, err
		}
		taken = append(taken, d)
	}
	return taken, nil
}

// HeldFrames returns the frames that a consumer was given and has not ended.
func (c *Cluster) HeldFrames(ctx context.Context, m Consumer) ([]Delivery, error) {
	reply, err := c.readGroupKey(ctx, "HVALS", "framedb:held:"+m.ID)
	if err != nil {
		return nil, err
	}
	return parseEntries(reply)
}

// GroupsKey is the hash that has the groups of a source, by name.
func GroupsKey(source wire.SourceID) string { return "framedb:groups:" + string(source) }

// WaitingKey is the list of a source's frames that wait for a group, the newest one last;
// without a group it is the source's history. ParseEntry reads its elements.
func WaitingKey(g wire.GroupName, source wire.SourceID) string {
	return "framedb:waiting:" + string(g) + ":" + string(source)
}

// ParseEntry reads what a group has of a frame; see group.lua.
func ParseEntry(entry string) (Delivery, error) {
	f := strings.SplitN(entry, " ", 8)
	if len(f) != 8 {
		return Delivery{}, wire.Errorf(wire.CodeInternal, "cannot read the entry %.100q of a group", entry)
	}
	deliveries, err1 := strconv.Atoi(f[1])
	dropped, err2 := strconv.ParseInt(f[2], 10, 64)
	at, err3 := strconv.ParseInt(f[3], 10, 64)
	frame, ok := wire.ParseFrame(f[4])
	if err1 != nil || err2 != nil || err3 != nil || !ok {
		return Delivery{}, wire.Errorf(wire.CodeInternal, "cannot read the entry %.100q of a group", entry)
	}
	d := Delivery{Mark: Mark(f[0]), Frame: frame, Time: time.UnixMilli(at), Dropped: dropped, Deliveries: deliveries, Format: f[6]}
	if f[5] != "" {
		d.Sizes = strings.Split(f[5], ",")
	}
	if f[7] != "" {
		d.Meta = json.RawMessage(f[7])
	}
	return d, nil
}

// Outcome says why a frame ends for a group.
type Outcome string

// The outcomes that a consumer decides on.
const (
	Acknowledged Outcome = "a"
	Lost         Outcome = "l" // its data was gone
	WithoutSize  Outcome = "z" // it has not the size that the consumer asked for
)

// EndFrames ends frames that the consumer holds; others are passed over, so it may
// be repeated. Returns how many it held.
func (c *Cluster) EndFrames(ctx context.Context, m Consumer, why Outcome, marks []Mark) (int, error) {
	return c.number(ctx, fnGroupAck, withMarks([]string{string(m.Group), m.ID, string(why)}, marks))
}

// ReturnOthers has all frames that the consumer holds, except the known ones, wait again
// at the front. One that was delivered three times fails. Returns how many there were.
func (c *Cluster) ReturnOthers(ctx context.Context, m Consumer, known []Mark) (int, error) {
	return c.number(ctx, fnGroupNack, withMarks([]string{string(m.Group), m.ID}, known))
}

func withMarks(args []string, marks []Mark) []string {
	for _, m := range marks {
		args = append(args, string(m))
	}
	return args
}

func (c *Cluster) number(ctx context.Context, f function, args []string) (int, error) {
	reply, err := c.run(ctx, f, true, nil, args)
	n, _ := reply.(int64)
	return int(n), err
}

// LeaveGroup ends a consumer: what it held goes to others of its group at once.
// Returns how many frames that were.
func (c *Cluster) LeaveGroup(ctx context.Context, m Consumer) (int, error) {
	return c.number(ctx, fnGroupLeave, []string{string(m.Group), m.ID})
}

// ExpireConsumer ends one consumer that was not renewed in time. It returns the
// consumer, with an empty ID when there was none, and how many frames it held.
func (c *Cluster) ExpireConsumer(ctx context.Context) (m Consumer, held int, err error) {
	reply, err := c.run(ctx, fnGroupExpire, true, nil, nil)
	if answer, _ := reply.([]any); len(answer) == 3 {
		g, _ := answer[0].(string)
		m.ID, _ = answer[1].(string)
		n, _ := answer[2].(int64)
		m.Group, held = wire.GroupName(g), int(n)
	}
	return m, held, err
}

// EndGroup ends one group that had no consumer for too long, in steps. It returns
// the group, empty when there was none, and whether another step is needed.
func (c *Cluster) EndGroup(ctx context.Context) (g wire.GroupName, more bool, err error) {
	reply, err := c.run(ctx, fnGroupEnd, true, nil, []string{strconv.Itoa(endAtOnce)})
	if answer, _ := reply.([]any); len(answer) == 2 {
		name, _ := answer[0].(string)
		g, more = wire.GroupName(name), answer[1] == int64(1)
	}
	return g, more, err
}

// ReadyChannel is the channel on which Redis tells that the consumer may take
// frames; with an empty ID, that sources of the group have frames and no owner, or
// that any consumer may take them.
func (m Consumer) ReadyChannel() string { return "framedb:ready:" + string(m.Group) + ":" + m.ID }

// refusedByGroup gives the refusals of group.lua their codes.
func refusedByGroup(err error) error {
	switch resp.CodeOf(err) {
	case "GONE":
		return final{wire.InField("consumer", wire.Errorf(wire.CodeNotFound, "the consumer has expired: join the group again"))}
	case "HOLDS":
		return final{wire.InField("take", wire.Errorf(wire.CodeTooLarge, "the consumer holds too many frames: acknowledge some first"))}
	case "ENDING":
		return final{wire.InField("group", wire.Errorf(wire.CodeUnavailable, "the group is being ended: retry in a second"))}
	case "DIFFERS":
		return final{differs(err)}
	}
	return err
}

// differs names the setting on which a consumer and its group disagree, with both values.
func differs(err error) error {
	f := strings.Fields(err.Error()) // the code, then keep_last and spread of the group and of the consumer
	if len(f) != 5 {
		return wire.AsError(err)
	}
	const text = "the group is in use with %s %v, not %v: use the same, or another group"
	if f[1] != f[3] {
		return wire.InField("keep_last", wire.Errorf(wire.CodeConflict, text, "keep_last", f[1], f[3]))
	}
	return wire.InField("spread", wire.Errorf(wire.CodeConflict, text, "spread", f[2] == "1", f[4] == "1"))
}
