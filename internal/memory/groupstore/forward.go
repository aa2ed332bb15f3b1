package groupstore

import (
	"context"
	_ "embed"
	"encoding/json"
	"errors"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed forward.lua
var forwardScript string

//go:embed gaps.lua
var gapsScript string

//go:embed order.lua
var orderScript string

const (
	fnForward   redismaster.Function = "group_forward"
	fnTendOrder redismaster.Function = "group_tend_order"
)

// The replies of group_forward that has changed nothing.
const (
	replyNotHeld   int64 = 0
	replyUnplanned int64 = -1
)

// NamesPrefix and a descriptor's ID name the set of the frames that were forwarded with that
// descriptor. The set expires after NamesTTL, unless the agent that keeps the pixels renews it.
const (
	NamesPrefix = "framedb:names:"
	NamesTTL    = time.Hour
)

// LocalID returns the ID in the descriptor of a forwarded local frame, or "" if its entry has none.
func LocalID(d *Delivery) string { return d.localID }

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
	// Data must have passed CheckData.
	Data []wire.NamedData
	// OrderWait is how long a camera's frame may wait for older ones, if the group has spread. With 0, no frame waits.
	OrderWait time.Duration
}

// Forward acknowledges a frame that the consumer holds, and announces it under the name of a stage's
// source. A frame that was deleted or overwritten counts as lost instead. Forward ignores other marks,
// so it is idempotent. A full cluster refuses only new data, and only while frames wait for the stage's readers.
// It waits for replicas as a frame's write does, also when it is repeated.
//
// Errors: ErrUnplanned, ErrOverloaded (nothing has changed), and one for [replicawait.IsUnconfirmed].
func (st Store) Forward(ctx context.Context, m Consumer, f Forwarding) error {
	removed, added, values := dataArgs(f.Data)
	args := []string{
		string(m.Group), m.ID, string(f.Mark), string(f.To), strconv.FormatUint(f.Index, 10), f.Format + " " + string(f.Meta),
		redismaster.Bool(f.Former), redismaster.Milliseconds(f.OrderWait), removed, added,
	}

	reply, err := st.callForward(ctx, args, values)
	if reply == replyUnplanned {
		return ErrUnplanned
	}
	return err
}

// TendOrder hands on the frames whose wait for older ones ends within the given time, or whose older ones
// were dropped. Call it at that interval.
func (st Store) TendOrder(ctx context.Context, within time.Duration) error {
	_, err := st.call(ctx, fnTendOrder, []string{redismaster.Milliseconds(within)})
	return err
}
