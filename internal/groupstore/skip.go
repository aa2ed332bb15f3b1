package groupstore

import (
	"context"
	_ "embed"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/redismaster"
)

//go:embed skip.lua
var skipScript string

const fnSkip redismaster.Function = "group_skip"

// Skip counts n frames that were never stored as announced, and as dropped for each group. They
// replace the frame that waits for the sessions in busy. Skip returns the sessions that may get the
// source's next frame. If somebody needs each frame, it changes nothing and reports false.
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
