package frames

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
)

// CheckDecrement validates one decrement.
//
// Errors: ErrInvalidArgument.
func CheckDecrement(d wire.Decrement) error {
	var c checker
	return c.check(&d)
}

// CheckDecrements validates a batch as Decrement does, and checks that all frames belong
// to source. It is ten times faster than calling CheckDecrement for each element.
//
// Errors: ErrInvalidArgument, ErrTooLarge. Field is "decrements" or "decrements[i]".
func CheckDecrements(source wire.SourceID, batch []wire.Decrement) error {
	prefix := countsOf(source)
	for i := range batch {
		if !strings.HasPrefix(batch[i].Key, prefix) {
			return foreignKeyError(source, "decrements", i, batch[i].Key)
		}
	}
	return checkDecrements("decrements", "", batch)
}

// CheckUses is like [CheckDecrements], for the arguments of Retain and TakeLease.
func CheckUses(source wire.SourceID, uses []Use) error {
	prefix := countsOf(source)
	for i := range uses {
		if !strings.HasPrefix(uses[i].Key, prefix) {
			return foreignKeyError(source, "uses", i, uses[i].Key)
		}
	}
	return checkDecrements("uses", "", asDecrements(uses))
}

// countsOf returns the prefix of a source's count keys.
func countsOf(source wire.SourceID) string { return wire.CountPrefix + string(source) + "?" }

func foreignKeyError(source wire.SourceID, field string, i int, key string) error {
	return wire.InField(field+"["+strconv.Itoa(i)+"]",
		wire.Errorf(wire.CodeInvalidArgument, "key: %.300q is not a count key of source %q", key, source))
}

// checkDecrements validates a token and a batch. The field argument names the batch in
// errors.
func checkDecrements(field string, token wire.RequestID, batch []wire.Decrement) error {
	if err := token.Validate(); err != nil {
		return wire.InField("token", err)
	}
	if len(batch) > wire.MaxDecrements {
		return wire.InField(field, wire.Errorf(wire.CodeTooLarge, "%d entries are too many: give at most %d", len(batch), wire.MaxDecrements))
	}
	var c checker
	for i := range batch {
		if err := c.check(&batch[i]); err != nil {
			return wire.InField(field+"["+strconv.Itoa(i)+"]", err)
		}
	}
	if c.ascending {
		return nil
	}
	seen := make(map[string]struct{}, len(batch))
	for i := range batch {
		if seen[batch[i].Key] = struct{}{}; len(seen) <= i {
			return wire.InField(field+"["+strconv.Itoa(i)+"]",
				wire.Errorf(wire.CodeInvalidArgument, "key: %q appears twice in the batch: combine the amounts", batch[i].Key))
		}
	}
	return nil
}

// checker validates decrements. It has a fast path for the common case that only the frame
// number differs from the previous decrement.
type checker struct {
	prefix string
	last   uint64
	n      int
	// ascending is true while all keys have the same prefix and increasing numbers, which
	// rules out duplicates.
	ascending bool
	sizes     []string // of the previous decrement
}

func (c *checker) check(d *wire.Decrement) error {
	switch {
	case !c.key(d.Key):
		return wire.Errorf(wire.CodeInvalidArgument, "key: %.300q is not a count key: give %s<source>?<updates>?<restarts>__<number>", d.Key, wire.CountPrefix)
	case d.By < 1 || d.By > wire.MaxDecrementBy:
		return wire.Errorf(wire.CodeInvalidArgument, "by: %d is out of range: give 1 to %d", d.By, int64(wire.MaxDecrementBy))
	case slices.Equal(d.Sizes, c.sizes):
		return nil
	}
	if err := CheckSizes(d.Sizes...); err != nil {
		return fmt.Errorf("sizes: %w", err)
	}
	c.sizes = d.Sizes
	return nil
}

func (c *checker) key(key string) bool {
	number, same := strings.CutPrefix(key, c.prefix)
	if same && c.n > 0 {
		if n, ok := framekeys.PlainNumber(number); ok {
			c.ascending = c.ascending && n > c.last
			c.last = n
			c.n++
			return true
		}
	}
	k, ok := wire.ParseCountKey(key)
	if ok {
		c.ascending = c.n == 0
		c.prefix, c.last = key[:strings.LastIndexByte(key, '_')+1], k.Number
		c.n++
	}
	return ok
}

// plan arranges a batch in groups, as the Lua functions expect it.
type plan struct {
	groups   []batchGroup
	defaults []string // default sizes for groups that name none
	order    []int    // indexes into the batch; nil is the batch's own order
}

// batchGroup is n decrements that share their amount and sizes.
type batchGroup struct {
	by    int64
	sizes []string
	n     int
}

func (g *batchGroup) fits(d *wire.Decrement) bool {
	return g.by == d.By && slices.Equal(g.sizes, d.Sizes)
}

// at returns the batch index of the i-th key sent to Redis.
func (p *plan) at(i int) int {
	if p.order == nil {
		return i
	}
	return p.order[i]
}

// groupSizes selects the data to delete when a count of the group reaches zero.
type groupSizes struct {
	named []string
	all   bool // also delete all known sizes of the source
}

// allSizes tells framedb.lua to delete all known sizes. It is not a valid size name.
const allSizes = "*"

func (s groupSizes) args() int {
	if s.all {
		return len(s.named) + 1
	}
	return len(s.named)
}

func (p *plan) sizes(group int) groupSizes {
	if sizes := p.groups[group].sizes; len(sizes) > 0 {
		return groupSizes{named: sizes}
	}
	return groupSizes{named: p.defaults, all: true}
}

// planOf groups a batch by amount and sizes. The defaults argument holds the default sizes
// for decrements that name none.
func planOf(batch []wire.Decrement, defaults []string) plan {
	first := batchGroup{by: batch[0].By, sizes: batch[0].Sizes, n: len(batch)}
	if !slices.ContainsFunc(batch, func(d wire.Decrement) bool { return !first.fits(&d) }) {
		return plan{groups: []batchGroup{first}, defaults: defaults}
	}
	p := plan{defaults: defaults}
	var members [][]int
	byKind := map[string]int{} // see appendKind
	var kind []byte
	for i := range batch {
		d := &batch[i]
		kind = appendKind(kind[:0], d.By, d.Sizes)
		g, known := byKind[string(kind)]
		if !known {
			g = len(p.groups)
			byKind[string(kind)] = g
			p.groups = append(p.groups, batchGroup{by: d.By, sizes: d.Sizes})
			members = append(members, nil)
		}
		p.groups[g].n++
		members[g] = append(members[g], i)
	}
	p.order = slices.Concat(members...)
	return p
}

// CheckSizes validates the size names of one frame, usually "<W>x<H>". A frame has at most
// 64 sizes. Each name has 1 to 64 letters, digits, ".", "-" and "_", starts with a letter
// or digit, and does not contain "__". Writes and decrements share this rule, so every
// stored frame can be released.
//
// Errors: ErrInvalidArgument.
func CheckSizes(sizes ...string) error { return framekeys.CheckSizes(sizes...) }
