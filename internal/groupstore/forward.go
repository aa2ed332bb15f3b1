package groupstore

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/redismaster"
)

//go:embed forward.lua
var forwardScript string

//go:embed gaps.lua
var gapsScript string

const fnForward redismaster.Function = "group_forward"

// NamesPrefix and a descriptor's ID name the set of the frames that were forwarded with that
// descriptor. The set expires after NamesTTL, unless the agent that keeps the pixels renews it.
const (
	NamesPrefix = "framedb:names:"
	NamesTTL    = time.Hour
)

// ErrUnplanned is returned by Forward if the cluster lacks the subscriptions of the stage's source.
var ErrUnplanned = errors.New("the next groups are not subscribed yet")

// Forwarding holds the arguments of [Store.Forward].
type Forwarding struct {
	Mark Mark
	To   wire.SourceID
	// Index is the least index of the cluster's plan for To; see [SourcePlan.History].
	Index uint64
	// Former says that To is no longer mapped to the cluster.
	Former bool
	Format string
	Meta   json.RawMessage // from ForwardedMeta
}

// Forward acknowledges a frame that the consumer holds, and announces it under the name of a stage's
// source. A frame that was deleted or overwritten counts as lost instead. Forward ignores other marks,
// so it is idempotent, and it works on a full cluster.
//
// Errors: ErrUnplanned (nothing has changed).
func (st Store) Forward(ctx context.Context, m Consumer, f Forwarding) error {
	n, err := st.number(ctx, fnForward, []string{string(m.Group), m.ID, string(f.Mark), string(f.To), strconv.FormatUint(f.Index, 10), f.Format + " " + string(f.Meta), redismaster.Bool(f.Former)})
	if n < 0 {
		return ErrUnplanned
	}
	return err
}
