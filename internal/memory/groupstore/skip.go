package groupstore

import (
	"context"
	_ "embed"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed skip.lua
var skipScript string

const (
	fnSkip redismaster.Function = "group_skip"
	fnGap  redismaster.Function = "group_gap"
)

// Skip counts n frames that were never stored as announced, and as dropped for each group. They
// replace the frame that waits for the sessions in busy. Skip returns the sessions that may get the
// source's next frame. If somebody needs each frame, it only counts, and reports false.
//
// Errors: ErrOutcomeUnknown after a lost reply, because a retry could count twice.
func (st Store) Skip(ctx context.Context, source wire.SourceID, n int, busy []string) (sessions []string, allowed bool, err error) {
	args := []string{string(source), strconv.Itoa(n), "," + strings.Join(busy, ",") + ","}
	reply, err := st.master.Call(ctx, Library, fnSkip, n == 0, nil, args)
	if _, isList := reply.([]any); err != nil || !isList {
		return nil, false, err
	}
	return redismaster.Strings(reply), true, nil
}

// Gap is what a source's writer has missed.
type Gap struct {
	Dropped int64 // frames that it had, and could not store
	// Restarted says that an unknown number is missing. Before a source's first frame on this cluster,
	// it is ignored unless MayHaveMoved is set.
	Restarted, MayHaveMoved bool
}

// ReportGap makes the source's next frame report a gap to all groups but one, as
// Delivery.DroppedBefore and Delivery.Restarted.
//
// Errors: ErrOutcomeUnknown after a lost reply, because a retry could count twice.
func (st Store) ReportGap(ctx context.Context, source wire.SourceID, gap Gap, except wire.GroupName) error {
	args := []string{string(source), strconv.FormatInt(gap.Dropped, 10), redismaster.Bool(gap.Restarted), redismaster.Bool(gap.MayHaveMoved), string(except)}
	_, err := st.master.Call(ctx, Library, fnGap, gap.Dropped == 0, nil, args)
	return err
}
