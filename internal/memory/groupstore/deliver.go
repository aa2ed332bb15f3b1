package groupstore

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// MaxFailures is how often a frame may be returned, other than as unused, before it fails.
const MaxFailures = 3

// Delivery is a frame delivered to a consumer.
type Delivery struct {
	Mark       Mark
	Frame      wire.FrameKey
	Time       time.Time
	Sizes      []string
	Format     string // as announced
	Meta       json.RawMessage
	Dropped    int64 // frames of the source that the group missed, and no other frame reports
	Deliveries int   // including this one
	Failures   int   // earlier deliveries that count towards MaxFailures
	Restarted  bool  // the group was lost before this frame; see Join.Born
	// DroppedBefore is like Dropped, for the frames that earlier stages missed.
	DroppedBefore int64

	named   []wire.NamedData // without lengths; see NamesOf
	localID string           // see LocalID
}

// Demand holds the arguments of [Store.Deliver].
type Demand struct {
	Frames int    // the most to deliver
	Most   int    // the most that the consumer may hold afterwards
	Done   []Mark // to acknowledge first
	// Batch lists the sources of which the consumer's batch has a frame. A group with
	// keep_last 1 delivers no second one.
	Batch []wire.SourceID
	// Credit stays in Redis if nothing is delivered. The next frame that is announced for the
	// consumer is then delivered at once, on its PushChannel. Other frames are signaled as usual.
	Credit Credit
	// Withdraw ends an earlier credit whose frame has not arrived. If one was delivered against
	// it, that frame is the whole result.
	Withdraw Credit
}

// Delivered is the result of [Store.Deliver].
type Delivered struct {
	// List has a single element if that frame has Failures.
	List []Delivery
	// Unreadable counts the entries that ParseEntry refused. They count as lost.
	Unreadable int
	// RetryIn is when a paused source may have a frame, which no notification announces. It is
	// 0 if no source is paused.
	RetryIn time.Duration
	// Credited means that Redis has kept Demand.Credit.
	Credited bool
	// More means that further frames wait, which no notification will announce. Their sources may be paused.
	More bool

	skippedRestarts []wire.SourceID // see SkippedRestarts
}

// SkippedRestarts returns the sources of the unreadable entries that had to report a restart.
// It is not a method, because client/frames exports Delivered.
func SkippedRestarts(d Delivered) []wire.SourceID { return d.skippedRestarts }

// Deliver acknowledges frames and then delivers waiting ones, without blocking. The
// acknowledgements also take effect on ErrNotFound and ErrTooLarge.
//
// Errors: ErrNotFound (the consumer expired, or Redis lost its data), ErrTooLarge (the
// consumer would hold too many frames), ErrSuperseded. After any other error, frames may
// have been delivered; recover with RevokeCredit and ReturnUnknown.
func (st Store) Deliver(ctx context.Context, m Consumer, d Demand) (Delivered, error) {
	var batch strings.Builder
	for _, source := range d.Batch {
		batch.WriteString(string(source) + " ")
	}
	args := []string{d.Withdraw.text(), d.Credit.text(), string(m.Group), m.ID, m.Session, strconv.Itoa(d.Frames), strconv.Itoa(d.Most), batch.String()}
	reply, err := st.master.Call(ctx, Library, fnAwait, false, nil, withMarks(args, d.Done))
	answer, _ := reply.([]any)
	if err != nil || len(answer) != 5 {
		return Delivered{}, cmp.Or(err, resp.ErrProtocol)
	}
	list, lost := parseEntries(answer[0])
	if len(lost) > 0 {
		if _, err := st.EndFrames(ctx, m, Lost, lost); err != nil {
			return Delivered{}, err
		}
	}
	restarted := redismaster.Strings(answer[1])
	before := map[Mark]int64{}
	for pairs := redismaster.Strings(answer[4]); len(pairs) >= 2; pairs = pairs[2:] {
		before[Mark(pairs[0])], _ = strconv.ParseInt(pairs[1], 10, 64)
	}
	for i := range list {
		list[i].DroppedBefore = before[list[i].Mark]
		list[i].Restarted = slices.Contains(restarted, string(list[i].Mark))
	}
	retryIn, _ := answer[2].(int64)
	credited := d.Credit != 0 && len(list)+len(lost) == 0
	return Delivered{
		List: list, Unreadable: len(lost), skippedRestarts: lostRestarts(answer[0], lost, restarted),
		RetryIn: time.Duration(retryIn) * time.Millisecond, Credited: credited, More: answer[3] == int64(1),
	}, nil
}

// lostRestarts returns the sources of the entries whose marks are both lost and restarted.
func lostRestarts(entries any, lost []Mark, restarted []string) (sources []wire.SourceID) {
	if len(lost) == 0 {
		return nil
	}

	for _, entry := range redismaster.Strings(entries) {
		if mark := markOf(entry); slices.Contains(restarted, string(mark)) && slices.Contains(lost, mark) {
			sources = append(sources, sourceOf(entry))
		}
	}
	return sources
}

func parseEntries(reply any) (list []Delivery, unreadable []Mark) {
	for _, entry := range redismaster.Strings(reply) {
		if d, err := ParseEntry(entry); err == nil {
			list = append(list, d)
		} else {
			unreadable = append(unreadable, markOf(entry))
		}
	}
	return list, unreadable
}

// HeldFrames returns a consumer's unacknowledged frames.
func (st Store) HeldFrames(ctx context.Context, m Consumer) ([]Delivery, error) {
	reply, err := st.master.Read(ctx, "HVALS", heldKey(m))
	list, _ := parseEntries(reply)
	return list, err
}

func heldKey(m Consumer) string { return "framedb:held:" + m.ID }

// Outcome is the reason why a group is done with a frame.
type Outcome string

// The outcomes that a consumer can report.
const (
	Acknowledged Outcome = "a"
	Lost         Outcome = "l" // the data no longer exists, or cannot be delivered
	WithoutSize  Outcome = "z" // the frame lacks the requested size
)

// EndFrames releases frames that the consumer holds and returns their number. It ignores
// other marks, so it is idempotent.
func (st Store) EndFrames(ctx context.Context, m Consumer, reason Outcome, marks []Mark) (int, error) {
	return st.number(ctx, fnAck, withMarks([]string{string(m.Group), m.ID, string(reason)}, marks))
}

// Return says how frames go back to their group. The zero value counts as a failure, and
// the frames are delivered again at once.
type Return struct {
	// Unused means that the frames are not at fault: the delivery does not count towards
	// MaxFailures, and Delay has no effect.
	Unused bool
	// Delay pauses the frames' sources, unless the frames are dropped first.
	Delay time.Duration

	isBackoff bool
	reason    string
}

// ReturnOf returns what a consumer's request says about the frames in its Nack. It is not a method,
// and sets unexported fields, because client/frames exports Return.
func ReturnOf(r *wire.ConsumeRequest) Return {
	oneLine := func(c rune) rune {
		if unicode.IsControl(c) {
			return ' '
		}
		return c
	}

	delay := time.Duration(r.Delay) * time.Millisecond
	return Return{Unused: r.Unused, Delay: delay, isBackoff: r.Backoff, reason: strings.Map(oneLine, r.Reason)}
}

// ReturnFrames moves frames that the consumer holds back into their queues, in order, and
// returns their number. A frame that reaches MaxFailures counts as failed instead. It
// ignores other marks. In a group with spread, another consumer gets a frame that was not unused.
//
// Errors: ErrSuperseded.
func (st Store) ReturnFrames(ctx context.Context, m Consumer, marks []Mark, ret Return) (int, error) {
	args := []string{
		string(m.Group), m.ID, m.Session, redismaster.Bool(ret.Unused), strconv.FormatInt(ret.Delay.Milliseconds(), 10),
		redismaster.Bool(ret.isBackoff), ret.reason,
	}
	return st.number(ctx, fnNack, withMarks(args, marks))
}

// ReturnUnknown returns the consumer's frames except those in known. It is for frames that never
// reached the consumer, or that it has finished. They return as unused.
func (st Store) ReturnUnknown(ctx context.Context, m Consumer, known []Mark) (int, error) {
	reply, err := st.master.Read(ctx, "HKEYS", heldKey(m))
	known = slices.Sorted(slices.Values(known))
	var others []Mark
	for _, mark := range redismaster.Strings(reply) {
		if _, found := slices.BinarySearch(known, Mark(mark)); !found {
			others = append(others, Mark(mark))
		}
	}
	if err != nil || len(others) == 0 {
		return 0, err
	}
	return st.ReturnFrames(ctx, m, others, Return{Unused: true})
}

func withMarks(args []string, marks []Mark) []string {
	for _, m := range marks {
		args = append(args, string(m))
	}
	return args
}
