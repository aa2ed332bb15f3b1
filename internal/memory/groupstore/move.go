package groupstore

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed move.lua
var moveScript string

const (
	fnBacklogs redismaster.Function = "group_backlogs"
	fnMissed   redismaster.Function = "group_missed"
	fnPosition redismaster.Function = "group_position"
	fnHold     redismaster.Function = "group_hold"
	fnOpen     redismaster.Function = "group_open"
	fnReported redismaster.Function = "group_reported"
)

// MovedChannel returns the pub/sub channel that names each source of the group whose
// deliveries are held back.
func (c Consumer) MovedChannel() string { return "framedb:moved:" + string(c.Group) }

// Backlog describes a group's unfinished frames of one source on one cluster.
//
// A stay is a period in which the source was mapped to the cluster. It is named by a Raft
// index, so the stays of all clusters can be sorted without comparing clocks.
type Backlog struct {
	Source  wire.SourceID `json:"source"`
	Waiting int64         `json:"waiting"`
	Pending int64         `json:"pending"`
	// Stay is that of the first waiting frame, and LastStay the newest on this cluster. Both
	// are 0 if the entries in Redis are from before stays were recorded.
	Stay     uint64 `json:"stay"`
	LastStay uint64 `json:"last_stay"`
	// PendingMS is the time since the oldest pending frame was delivered.
	PendingMS int64 `json:"pending_ms"`
	// Held says that deliveries are held back, and HeldMS for how long. Frames of stays that
	// were opened are delivered nevertheless; Open says that the first waiting frame is.
	Held   bool  `json:"held"`
	HeldMS int64 `json:"held_ms"`
	Open   bool  `json:"open"`
	// Unreported is what the next frame would report. Its Index is an ID, not a Raft index; see OpenSource.
	Unreported Report `json:"unreported"`
}

// Backlogs returns the group's backlogs of the given sources and of all that are held back.
// It omits sources to which the group is not subscribed on this cluster.
func (st Store) Backlogs(ctx context.Context, g wire.GroupName, sources []wire.SourceID) ([]Backlog, error) {
	reply, err := st.call(ctx, fnBacklogs, withSources([]string{string(g)}, sources))
	rows := redismaster.Strings(reply)
	list := make([]Backlog, len(rows))
	for i, row := range rows {
		err = errors.Join(err, json.Unmarshal([]byte(row), &list[i]))
	}
	return list, err
}

// HoldSource holds back the group's deliveries of a source.
func (st Store) HoldSource(ctx context.Context, g wire.GroupName, source wire.SourceID) error {
	_, err := st.number(ctx, fnHold, []string{string(g), string(source)})
	return err
}

// OpenSource lets the group have the source's frames up to a stay, and holds back those of
// later stays. If that opens the first waiting frame, the subscription takes over r, and
// the result is true. A report with an Index is not taken over twice in a row.
func (st Store) OpenSource(ctx context.Context, g wire.GroupName, source wire.SourceID, stay uint64, r Report) (bool, error) {
	n, err := st.number(ctx, fnOpen, []string{string(g), string(source), strconv.FormatUint(stay, 10), strconv.FormatInt(r.Dropped, 10), redismaster.Bool(r.Restarted), strconv.FormatUint(r.Index, 10), strconv.FormatInt(r.DroppedBefore, 10)})
	return n == 1, err
}

// ForgetReport records that another subscription has taken over r. It does nothing unless
// r is exactly what the subscription has to report.
func (st Store) ForgetReport(ctx context.Context, g wire.GroupName, source wire.SourceID, r Report) error {
	_, err := st.number(ctx, fnReported, []string{string(g), string(source), strconv.FormatInt(r.Dropped, 10), redismaster.Bool(r.Restarted), strconv.FormatInt(r.DroppedBefore, 10)})
	return err
}

// CopyGroups prepares a source's move by creating its groups on another cluster. They
// collect frames there but deliver none until OpenSource, so that the
// frames on this cluster come first. Groups that have ended keep their count of missed frames.
//
// Errors: those of JoinGroup.
func (st Store) CopyGroups(ctx context.Context, source wire.SourceID, to Store) error {
	reply, err := st.call(ctx, fnExport, []string{string(source)})
	groups, _ := reply.([]any)
	for _, g := range groups {
		_, failed := to.number(ctx, fnImport, append([]string{string(source)}, redismaster.Strings(g)...))
		err = errors.Join(err, failed)
	}
	if err != nil {
		return err
	}
	reply, err = st.call(ctx, fnMissed, []string{string(source)})
	if missed := redismaster.Strings(reply); len(missed) > 0 {
		_, err = to.number(ctx, fnPosition, append([]string{string(source)}, missed...))
	}
	return err
}

// Unsubscribe removes a source from a group. It does nothing while the source has waiting or pending
// frames, or something to report, or if it has a stay or a plan after index.
// With handOver, it also removes a source that has something to report, and the caller must
// pass r on to the source's next subscription.
func (st Store) Unsubscribe(ctx context.Context, g wire.GroupName, source wire.SourceID, index uint64, handOver bool) (r Report, retired bool, err error) {
	reply, err := st.call(ctx, fnRetire, []string{string(g), string(source), strconv.FormatUint(index, 10), redismaster.Bool(handOver)})
	if answer := redismaster.Strings(reply); len(answer) == 3 {
		r.DroppedBefore, _ = strconv.ParseInt(answer[2], 10, 64)
		r.Dropped, _ = strconv.ParseInt(answer[0], 10, 64)
		r.Restarted, retired = answer[1] == "1", true
	}
	return r, retired, err
}
