package framewrite

import (
	"context"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// Prefixes of the Redis keys that reveal duplicates. A token key holds the name of the stored
// frame. A lane key holds the lane's last position.
const (
	FrameTokenPrefix = "framedb:frame:"
	LanePrefix       = "framedb:lane:"
)

// Lifetimes of those keys.
const (
	// tokenTTL is how long a producer may retry. It is the same for decrements.
	tokenTTL = 10 * time.Minute
	// laneTTL is how long a lane may retry while its frames wait on disk.
	laneTTL = 30 * 24 * time.Hour
)

// maxConflicts bounds the attempts of a transaction that conflicts with other writers of
// the same frames.
const maxConflicts = 20

// once is the state of a call with Options.Once.
type once struct {
	watched []string // for each lane, its key and then its token keys
	// groups holds the lanes' Groups, and lacking those that the last attempt did not find.
	groups, lacking []*LaneGroups
	subscribed      int // calls of subscribe
}

func (o *once) prepare(lanes []Lane) error {
	for _, l := range lanes {
		if len(l.ID) > maxLaneID {
			return invalid("lane", "ID of %d bytes exceeds the limit of %d", len(l.ID), maxLaneID)
		}
		if len(l.Frames) == 0 {
			continue
		}
		if l.Groups != nil {
			o.groups = append(o.groups, l.Groups)
		}
		if l.ID != "" {
			o.watched = append(o.watched, LanePrefix+l.ID)
		}
		for i := range l.Frames {
			if token := l.Frames[i].Token; token != NoToken() {
				o.watched = append(o.watched, token.key())
			} else if l.ID == "" {
				return invalid("lane", "a frame without a token needs a lane with an ID")
			}
		}
	}
	return nil
}

// storeNew stores the new frames in an optimistic transaction and retries on conflicts.
func (c *call) storeNew(cn *redismaster.Conn) error {
	for range maxConflicts {
		known, err := c.watchAndRead(cn)
		if err != nil {
			return err
		}
		if c.lacking = c.unsubscribed(known[len(c.watched):]); c.lacking != nil {
			_, err := cn.Do("UNWATCH")
			return err
		}
		if done, err := c.withoutDuplicates(known).execute(cn); err != nil || done {
			return err
		}
	}
	return redismaster.Final(wire.Errorf(wire.CodeConflict, "too many conflicts with other writers of the same frames; retry later"))
}

// unsubscribed returns the groups whose plans the cluster lacks, given the applied indexes.
func (o *once) unsubscribed(applied []any) (lacking []*LaneGroups) {
	for i, g := range o.groups {
		if groupstore.IndexOf(applied[i]) < g.Index {
			lacking = append(lacking, g)
		}
	}
	return lacking
}

func (o *once) subscribe(ctx context.Context) error {
	if o.subscribed++; o.subscribed > maxConflicts {
		return wire.Errorf(wire.CodeUnavailable, "the cluster keeps losing the consumer groups of %s; retry later", o.lacking[0].Source)
	}
	for _, g := range o.lacking {
		if err := g.Subscribe(ctx); err != nil {
			return err
		}
	}
	return nil
}

// watchAndRead watches the keys and reads them, followed by the applied index for each of o.groups.
func (o *once) watchAndRead(cn *redismaster.Conn) ([]any, error) {
	cn.Command(append([]string{"WATCH"}, o.watched...)...)
	read := append([]string{"MGET"}, o.watched...)
	for _, g := range o.groups {
		read = append(read, groupstore.AppliedKey+":"+string(g.Source))
	}
	cn.Command(read...)
	replies, err := cn.Replies(2)
	if redismaster.IsErrorReply(err) {
		// A busy Redis accepts WATCH and refuses MGET. The watch would abort a later transaction.
		if _, err := cn.Do("UNWATCH"); err != nil {
			cn.Broken = true
		}
	}
	if err != nil {
		return nil, err
	}
	known, _ := replies[1].([]any)
	if len(known) != len(read)-1 {
		return nil, resp.ErrProtocol
	}
	return known, nil
}

// withoutDuplicates fills in the results from the values of the watched keys, and returns the
// transaction of the other frames.
//
// It writes something even if all frames are duplicates, because WAIT is only guaranteed to
// cover writes of its own connection (Redis 7.0 covers all earlier writes).
func (c *call) withoutDuplicates(known []any) *transaction {
	tx := &transaction{call: c}
	first := map[FrameToken]string{} // tokens seen in this transaction
	next := func() (value string, exists bool) {
		value, exists = known[0].(string)
		known = known[1:]
		return value, exists
	}
	for i, l := range c.lanes {
		if len(l.Frames) == 0 {
			continue
		}
		var last LaneSeq
		if l.ID != "" {
			text, _ := next()
			last = parseLaneSeq(text)
		}
		newest := last
		for j := range l.Frames {
			f, original, seen := &l.Frames[j], "", false
			if f.Token != NoToken() {
				if original, seen = next(); !seen {
					original, seen = first[f.Token]
				} else if l.ID == "" {
					tx.setToken(f.Token, original)
				}
			}
			switch {
			case seen:
				c.results[i][j] = Stored{Frame: original, Duplicate: true}
			case l.ID != "" && !f.Seq.After(last):
				c.results[i][j] = Stored{Frame: f.Frame, Duplicate: true}
			default:
				if tx.add(f, &c.results[i][j]); f.Token != NoToken() {
					first[f.Token] = f.Frame
					tx.setToken(f.Token, f.Frame)
				}
			}
			if f.Seq.After(newest) {
				newest = f.Seq
			}
		}
		if l.ID != "" {
			tx.positions = append(tx.positions, expiringPair{Pair{LanePrefix + l.ID, []byte(newest.String())}, laneTTL})
		}
	}
	return tx
}
