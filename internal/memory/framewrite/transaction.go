package framewrite

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// AnnouncingKey is an empty key that a write with Options.Once sets before the frames that it
// announces.
const AnnouncingKey = "framedb:announcing"

// transaction collects the commands of one attempt.
type transaction struct {
	call             *call
	newSizes         sizeRecords
	plain, announced pairList
	announcements    []string              // the arguments of the Lua function
	announcedAt      map[wire.FrameKey]int // where those of each frame begin
	formats          map[string]int64      // the expiry times of data keys
	replaced         map[string]bool       // keys to delete
	tokens           []expiringPair
	positions        []expiringPair // of the lanes
	marks            []wantedMark
}

// pairList holds the keys and values of several frames.
type pairList struct {
	persistent []Pair
	expiring   []expiringPair
}

type expiringPair struct {
	Pair
	ttl time.Duration
}

// wantedMark is a frame whose mark is read at the end of the transaction.
type wantedMark struct {
	count  string // the key of its reference count
	result *Stored
}

// add adds a frame. If a name is written twice, its mark, format and announcement are those of
// the later frame, like its data.
func (tx *transaction) add(f *LaneFrame, result *Stored) {
	*result = Stored{Frame: f.Frame}
	tx.marks = slices.DeleteFunc(tx.marks, func(m wantedMark) bool { return m.result.Frame == f.Frame })
	a := groupstore.Announcement{Time: f.Time, Format: f.Format, Meta: []byte(f.Meta)}
	if a.Frame, a.Sizes = SizesOf(f.Pairs); !tx.call.opts.NoSizes {
		tx.newSizes.add(redismaster.Cache[sizeCache](tx.call.master), a.Frame, a.Sizes)
	}
	tx.noteReplaced(f)
	if given := tx.call.announcement; given != nil {
		a = *given
	}
	if f.Announce && (a.Sizes != nil || tx.call.announcement != nil) {
		tx.announce(f, a, result)
	} else {
		tx.plain.add(f, false)
	}
	if f.TTL == 0 {
		for _, key := range NeedRecord(f.Pairs, f.Format) {
			set(&tx.formats, key, expiryOfFormat(f.Format))
		}
	}
}

func (tx *transaction) announce(f *LaneFrame, a groupstore.Announcement, result *Stored) {
	tx.announced.add(f, true)
	args := groupstore.AnnounceArgs(a)
	if tx.call.announceFunction() == groupstore.FnAdopt {
		args = slices.Insert(args, 0, strconv.FormatInt(f.LeastCount, 10))
	}
	if at, again := tx.announcedAt[a.Frame]; again {
		copy(tx.announcements[at:], args)
	} else {
		set(&tx.announcedAt, a.Frame, len(tx.announcements))
		tx.announcements = append(tx.announcements, args...)
	}
	if f.WantMark {
		tx.marks = append(tx.marks, wantedMark{a.Frame.Count(), result})
	}
}

// add adds a frame. The count of an announced frame gets no TTL, because its mark replaces it.
func (p *pairList) add(f *LaneFrame, announced bool) {
	switch {
	case f.TTL == 0 && p.persistent == nil:
		p.persistent = slices.Clip(f.Pairs)
	case f.TTL == 0:
		p.persistent = append(p.persistent, f.Pairs...)
	default:
		for _, pair := range f.Pairs {
			if _, isCount := wire.ParseCountKey(pair.Key); isCount && announced {
				p.persistent = append(p.persistent, pair)
			} else {
				p.expiring = append(p.expiring, expiringPair{pair, f.TTL})
			}
		}
	}
}

// noteReplaced notes what earlier frames with the same name may have left. A descriptor replaces
// the data keys of its sizes. Data with a TTL replaces the descriptor, which would stand for it
// after its expiry.
func (tx *transaction) noteReplaced(f *LaneFrame) {
	if f.TTL > 0 && f.Announce {
		set(&tx.replaced, framekeys.DescriptorPrefix+f.Frame, true)
	}
	for _, pair := range f.Pairs {
		delete(tx.replaced, pair.Key)
		delete(tx.formats, pair.Key)
		if frame, isDescriptor := framekeys.ParseDescriptorKey(pair.Key); isDescriptor {
			for size := range ParseDescriptor(pair.Value).Sizes {
				set(&tx.replaced, frame.Data(size), true)
			}
		}
	}
}

// set makes the map on first use, because most transactions need none.
func set[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (tx *transaction) setToken(token FrameToken, frame string) {
	tx.tokens = append(tx.tokens, expiringPair{Pair{token.key(), []byte(frame)}, tokenTTL})
}

// isLoneMSET reports whether the transaction is one command, and so needs no MULTI.
func (tx *transaction) isLoneMSET() bool {
	return !tx.call.opts.Once && len(tx.plain.persistent) > 0 && len(tx.plain.expiring)+len(tx.announcements)+len(tx.formats)+len(tx.replaced) == 0
}

// send appends the commands between MULTI and EXEC. It returns their number, and the position of
// the announcement among them.
//
// With Options.Once, the order matters to the cluster's owner, which sees each key that is set
// and announces the frames of writers that do not. It skips the frames between AnnouncingKey and
// the first token key if they get a mark.
func (tx *transaction) send(cn *redismaster.Conn) (queued, announcement int) {
	var announcing []Pair
	if tx.call.opts.Once && tx.announcements != nil {
		if announcing = []Pair{{Key: AnnouncingKey}}; tx.tokens == nil {
			tx.setToken(NoToken(), "")
		}
	}
	queued = sendExpiring(cn, tx.plain.expiring)
	queued += sendMSET(cn, tx.plain.persistent, announcing, tx.announced.persistent)
	queued += sendExpiring(cn, tx.announced.expiring)
	if announcement = queued; tx.announcements != nil {
		cn.Command(append([]string{"FCALL", groupstore.Library.NameOf(tx.call.announceFunction()), "0"}, tx.announcements...)...)
		queued++
	}
	for key, expiry := range tx.formats {
		cn.Command("PEXPIREAT", key, strconv.FormatInt(expiry, 10))
	}
	if len(tx.replaced) > 0 {
		cn.Command(slices.AppendSeq([]string{"UNLINK"}, maps.Keys(tx.replaced))...)
		queued++
	}
	queued += sendExpiring(cn, tx.tokens) + sendExpiring(cn, tx.positions)
	for _, m := range tx.marks {
		cn.Command("PEXPIRETIME", m.count)
	}
	return queued + len(tx.formats) + len(tx.marks), announcement
}

func sendMSET(cn *redismaster.Conn, lists ...[]Pair) (commands int) {
	n := 0
	for _, pairs := range lists {
		n += len(pairs)
	}
	if n == 0 {
		return 0
	}
	cn.Begin(1 + 2*n)
	cn.Arg("MSET")
	for _, pairs := range lists {
		for _, pair := range pairs {
			cn.Arg(pair.Key)
			cn.Value(pair.Value)
		}
	}
	return 1
}

func sendExpiring(cn *redismaster.Conn, pairs []expiringPair) (commands int) {
	for _, pair := range pairs {
		cn.Begin(5)
		cn.Arg("SET")
		cn.Arg(pair.Key)
		cn.Value(pair.Value)
		cn.Arg("PX")
		cn.Arg(redismaster.Milliseconds(pair.ttl))
	}
	return len(pairs)
}

// execute sends the records of sizes, the transaction and WAIT in one round trip. If a watched
// key has changed, nothing is stored and done is false.
func (tx *transaction) execute(cn *redismaster.Conn) (done bool, err error) {
	c, lone := tx.call, tx.isLoneMSET()
	records := tx.newSizes.send(cn)
	if !lone {
		cn.Command("MULTI")
	}
	queued, announcement := tx.send(cn)
	if !lone {
		cn.Command("EXEC")
	}
	err = c.wait.flush(cn)
	if c.sent = cn.Sent(); err == nil {
		err = tx.newSizes.confirm(cn, records, redismaster.Cache[sizeCache](c.master))
	}
	if err == nil && lone {
		done, err = true, cn.Status()
	} else if err == nil {
		done, err = tx.readResults(cn, queued, announcement)
	}
	if err == nil && done {
		c.reportStored()
	}
	return done, c.wait.readFirstStep(cn, done, err)
}

// readResults reads the replies to MULTI, the queued commands and EXEC.
func (tx *transaction) readResults(cn *redismaster.Conn, queued, announcement int) (done bool, err error) {
	var refused error
	for range 1 + queued {
		if err = cn.Status(); isLost(err) {
			return false, err
		}
		refused = cmp.Or(refused, err)
	}
	reply, err := cn.Reply(maxKey)
	replies, executed := reply.([]any)
	switch {
	case isLost(err):
		return false, err
	case refused != nil || !executed:
		return false, cmp.Or(refused, err)
	case len(replies) != queued:
		return false, resp.ErrProtocol
	}
	for i, reply := range replies {
		if e, failed := reply.(resp.Error); failed && tx.announcements != nil && i == announcement {
			tx.call.unannounced, tx.marks = tx.announcements, nil
		} else if failed {
			return false, redismaster.Final(redismaster.WithCode(wire.CodeInternal, "Redis rejected part of the transaction", e))
		}
	}
	for i, reply := range replies[queued-len(tx.marks):] {
		mark, _ := reply.(int64)
		tx.marks[i].result.Mark = max(0, mark)
	}
	return true, nil
}
