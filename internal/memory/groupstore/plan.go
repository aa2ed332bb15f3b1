package groupstore

import (
	"cmp"
	"context"
	_ "embed"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed plan.lua
var planScript string

const (
	fnSubscribe redismaster.Function = "group_subscribe"
	fnImpose    redismaster.Function = "group_impose"
	fnClaim     redismaster.Function = "group_claim"
	fnNeglect   redismaster.Function = "group_neglect"
	fnClose     redismaster.Function = "group_close"
	fnRemove    redismaster.Function = "group_remove"
)

const (
	// AppliedKey holds the index of the owner's last plan. With ":<source>" appended, it
	// holds that of the source's last complete plan.
	AppliedKey = "framedb:applied"
	// subscribeBatch bounds the subscriptions of one Redis call, to a few milliseconds of work.
	subscribeBatch = 250
)

// Plan lists subscriptions that must exist on a cluster. A subscription is a group's queue
// for one source. Indexes are positions in the agents' Raft log.
type Plan struct {
	// Index is the position at which the plan was made.
	Index uint64 `json:"index"`
	// Groups holds each group that Sources names.
	Groups  map[wire.GroupName]GroupPlan `json:"groups,omitempty"`
	Sources []SourcePlan                 `json:"sources,omitempty"`
	// Asked says that a consumer asks for the subscriptions; see [Store.NeglectSources].
	Asked bool `json:"asked,omitempty"`
}

// GroupPlan describes a group of a [Plan].
type GroupPlan struct {
	// KeepLast and Spread are used if the group is new, permanent or revised.
	KeepLast  int  `json:"keep"`
	Spread    bool `json:"spread,omitempty"`
	Permanent bool `json:"permanent,omitempty"`
	// Revised is the index at which a consumer replaced the settings. It is 0 for a permanent group.
	Revised uint64 `json:"revised,omitempty"`
	// Existed says that the cluster has had the group. If it lacks the group now, it has lost
	// its data.
	Existed bool `json:"existed,omitempty"`
}

// SourcePlan describes a source of a [Plan], which is mapped to the cluster.
type SourcePlan struct {
	Source wire.SourceID `json:"source"`
	// Stay is the index of the source's mapping; see [Backlog].
	Stay uint64 `json:"stay"`
	// History is the length of the source's history. It is set only by those who plan for all
	// recorded groups, and then marks the source as ready for ingestion; see frames.Lane.
	History       int            `json:"history,omitempty"`
	Subscriptions []Subscription `json:"subscriptions,omitempty"`
	// Closed names the groups that have changed to another copy; see [Store.CloseSourceAsOf].
	Closed []wire.GroupName `json:"closed,omitempty"`
}

// Subscription describes a group's subscription in a [SourcePlan].
type Subscription struct {
	Group wire.GroupName `json:"group"`
	// Last is as in [Join], and is used if the subscription is new.
	Last int `json:"last"`
	// Since is the index from which the subscription has been wanted. If the cluster lost the
	// group after that, the subscription starts with FromStart and its next frame is restarted.
	Since uint64 `json:"since"`
	// Stay is the index at which the group changed to this copy, or 0. It begins a stay, so
	// that the frames of the former copy go first.
	Stay uint64 `json:"stay,omitempty"`
	// Restart marks the next frame as restarted if the subscription is new or was closed.
	Restart bool `json:"restart,omitempty"`
	// Held holds the deliveries back, because earlier frames may wait on another cluster; see
	// [Store.OpenSource].
	Held bool `json:"held,omitempty"`
	// Reports is sorted by Index. The subscription takes each of them over once.
	Reports []Report `json:"reports,omitempty"`
	// ForwardTo is set for a stage. The groups of that source learn what the stage has missed.
	ForwardTo wire.SourceID `json:"to,omitempty"`
	// Results is set for a stage whose results are recorded; see [ResultsSetting].
	Results string `json:"results,omitempty"`
}

// Report is what a subscription has not told its consumers yet.
type Report struct {
	Index     uint64 `json:"index"`
	Dropped   int64  `json:"dropped"`
	Restarted bool   `json:"restarted,omitempty"`
	// DroppedBefore counts the frames that earlier stages missed.
	DroppedBefore int64 `json:"dropped_before,omitempty"`
}

// Subscribe creates what the cluster lacks of a plan. It removes nothing, and is idempotent.
//
// Errors: ErrUnavailable (a group is being removed; the others have been subscribed).
func (st Store) Subscribe(ctx context.Context, p Plan) error {
	return st.subscribe(ctx, planPart{}, p)
}

// Apply is Subscribe for the cluster's owner, whose plan adds to the one that it applied at
// the index after. It stores p.Index for [Store.Applied].
//
// Errors: those of Subscribe; ErrUnavailable (the cluster has lost the earlier plan).
func (st Store) Apply(ctx context.Context, p Plan, after uint64) error {
	return st.subscribe(ctx, planPart{Owner: true, After: after}, p)
}

// planPart is what one Redis call gets of a plan.
type planPart struct {
	Plan
	Owner bool   `json:"owner,omitempty"`
	After uint64 `json:"after"`
}

func (st Store) subscribe(ctx context.Context, part planPart, p Plan) error {
	ending := 0
	for rest := p.Sources; len(rest) > 0; part.After = p.Index {
		part.Plan = Plan{Index: p.Index, Asked: p.Asked, Groups: map[wire.GroupName]GroupPlan{}}
		for n := 0; n < subscribeBatch && len(rest) > 0; rest = rest[1:] {
			part.Sources = append(part.Sources, rest[0])
			n += 1 + len(rest[0].Subscriptions)
			for _, s := range rest[0].Subscriptions {
				part.Groups[s.Group] = p.Groups[s.Group]
			}
		}
		text, _ := json.Marshal(part) // cannot fail
		n, err := st.number(ctx, fnSubscribe, []string{string(text)})
		if n < 0 {
			err = wire.Errorf(wire.CodeUnavailable, "cluster %s has lost its subscriptions", st.master.Name())
		}
		if err != nil {
			return err
		}
		ending += n
	}
	if ending > 0 {
		return wire.InField("group", wire.Errorf(wire.CodeUnavailable, "the group is being removed: retry in a second"))
	}
	return nil
}

// Impose gives a permanent group its settings as of an index, if the cluster has the group. Plans do that
// only where the group reads a mapped source, and not where frames are left from one that has moved.
func (st Store) Impose(ctx context.Context, g wire.GroupName, index uint64, p GroupPlan) error {
	_, err := st.number(ctx, fnImpose, []string{string(g), strconv.FormatUint(index, 10), strconv.Itoa(p.KeepLast), redismaster.Bool(p.Spread)})
	return err
}

// Revise is like [Store.Impose], for the settings of p.Revised.
func (st Store) Revise(ctx context.Context, g wire.GroupName, p GroupPlan) error {
	_, err := st.number(ctx, fnImpose, []string{string(g), strconv.FormatUint(p.Revised, 10), strconv.Itoa(p.KeepLast), redismaster.Bool(p.Spread), "revised"})
	return err
}

// Applied returns the highest index that Apply has stored. It is lower than expected
// if the cluster has lost data.
func (st Store) Applied(ctx context.Context) (uint64, error) {
	reply, err := st.master.Read(ctx, "GET", AppliedKey)
	return IndexOf(reply), err
}

// IndexOf parses a reply that holds an index. A missing key gives 0.
func IndexOf(reply any) uint64 {
	text, _ := reply.(string)
	index, _ := strconv.ParseUint(text, 10, 64)
	return index
}

// ClaimSources assigns the sources to m if it is its group's only consumer. It reports
// whether all of them now have a consumer or need none.
func (st Store) ClaimSources(ctx context.Context, m Consumer, sources []wire.SourceID) (bool, error) {
	for batch := range slices.Chunk(sources, subscribeBatch) {
		if n, err := st.number(ctx, fnClaim, withSources([]string{string(m.Group), m.ID}, batch)); n == 0 {
			return false, err
		}
	}
	return true, nil
}

func withSources(args []string, sources []wire.SourceID) []string {
	for _, s := range sources {
		args = append(args, string(s))
	}
	return args
}

// NeglectSources names all subscriptions of a group that nobody asks for. Each of them
// ends once it has been named for ten minutes without a break, and its frames are released.
// The result lists those that have ended.
//
// Errors: ErrConflict (the group's generation has changed).
func (st Store) NeglectSources(ctx context.Context, g wire.GroupName, generation string, sources []wire.SourceID) (ended []wire.SourceID, err error) {
	args := withSources([]string{string(g), generation, strconv.Itoa(endBatch)}, sources)
	for more := true; more; {
		reply, err := st.call(ctx, fnNeglect, args)
		answer := redismaster.Strings(reply)
		if err != nil || len(answer) == 0 {
			return ended, cmp.Or(err, error(wire.Errorf(wire.CodeConflict, "group %q has changed", g)))
		}
		more, args[1] = answer[0] == "1", answer[1]
		for _, source := range answer[2:] {
			ended = append(ended, wire.SourceID(source))
		}
	}
	return ended, nil
}

// CloseSourceAsOf stops a subscription from collecting frames, until it is subscribed again. The frames
// that it has are still delivered. It spares a subscription that a plan has after index.
func (st Store) CloseSourceAsOf(ctx context.Context, g wire.GroupName, source wire.SourceID, index uint64) error {
	_, err := st.number(ctx, fnClose, []string{string(g), string(source), strconv.FormatUint(index, 10)})
	return err
}

// GiveUpSource is like [Store.CloseSourceAsOf], and lets the next [Store.NeglectSources] end the subscription.
func (st Store) GiveUpSource(ctx context.Context, g wire.GroupName, source wire.SourceID, index uint64) error {
	_, err := st.number(ctx, fnClose, []string{string(g), string(source), strconv.FormatUint(index, 10), "due"})
	return err
}

// RemoveGroup ends a group now and releases its frames. It spares a group that a plan has
// made permanent after index.
//
// Errors: ErrConflict (the group has consumers).
func (st Store) RemoveGroup(ctx context.Context, g wire.GroupName, index uint64) error {
	consumers, err := st.number(ctx, fnRemove, []string{string(g), strconv.FormatUint(index, 10)})
	if consumers > 0 {
		return wire.Errorf(wire.CodeConflict, "group %q has consumers on cluster %s: stop them first", g, st.master.Name())
	}
	for ended := g; err == nil && ended != ""; {
		ended, _, err = st.EndGroup(ctx)
	}
	return err
}
