package wire

import (
	"strconv"
	"strings"
)

// The Redis keys of a frame, shared with existing writers and readers. With P =
// <source>?<update counter>?<restart counter> and frame number n:
//
//	P__n__<WxH>   the data of one size
//	ref__P__n     the reference count
const (
	// CountPrefix followed by P__n is the key of a frame's reference count.
	CountPrefix  = "ref__"
	keySeparator = "__"
)

// ObjectPrefix followed by an object's key is the Redis key of the object's metadata. An
// object's key may look like a frame key, so the sweep skips keys that have such metadata.
const ObjectPrefix = "framedb:object:"

// FrameKey names one frame of a source.
type FrameKey struct {
	// Prefix is P: the source and its two counters.
	Prefix string
	Number uint64
}

// NewFrameKey builds the key of frame n of a source.
func NewFrameKey(source SourceID, updates, restarts, n uint64) FrameKey {
	return FrameKey{
		Prefix: string(source) + "?" + strconv.FormatUint(updates, 10) + "?" + strconv.FormatUint(restarts, 10),
		Number: n,
	}
}

func (k FrameKey) String() string { return k.Prefix + keySeparator + strconv.FormatUint(k.Number, 10) }

// Source returns the source of the frame.
func (k FrameKey) Source() SourceID {
	s, _, _ := strings.Cut(k.Prefix, "?")
	return SourceID(s)
}

// Count returns the Redis key of the frame's reference count.
func (k FrameKey) Count() string { return CountPrefix + k.String() }

// Data returns the Redis key of the frame's data in one size, "<W>x<H>".
func (k FrameKey) Data(size string) string { return k.String() + keySeparator + size }

// ParseCountKey parses ref__P__n and reports whether key has that form.
func ParseCountKey(key string) (FrameKey, bool) {
	rest, found := strings.CutPrefix(key, CountPrefix)
	if !found {
		return FrameKey{}, false
	}
	return ParseFrame(rest)
}

// ParseDataKey parses P__n__<size> and reports whether key has that form.
func ParseDataKey(key string) (k FrameKey, size string, ok bool) {
	head, size, found := cutLast(key, keySeparator)
	if !found || size == "" {
		return FrameKey{}, "", false
	}
	k, ok = ParseFrame(head)
	return k, size, ok
}

// ParseFrame parses P__n and reports whether frame has that form.
func ParseFrame(frame string) (FrameKey, bool) {
	prefix, number, found := cutLast(frame, keySeparator)
	n, err := strconv.ParseUint(number, 10, 64)
	if !found || err != nil || strconv.FormatUint(n, 10) != number || strings.Count(prefix, "?") != 2 {
		return FrameKey{}, false
	}
	k := FrameKey{Prefix: prefix, Number: n}
	return k, k.Source().Validate() == nil
}

// Decrement releases references to one frame.
type Decrement struct {
	// Key is the count key, ref__P__n.
	Key string `json:"key"`
	// By is the number of references to release (1..MaxDecrementBy).
	By int64 `json:"by"`
	// Sizes lists the sizes to delete when the count reaches zero.
	Sizes []string `json:"sizes"`
}

// MaxDecrementBy bounds Decrement.By.
const MaxDecrementBy = 1 << 31

// Decremented is the result of one [Decrement].
type Decremented struct {
	Key string `json:"key"`
	// Missing reports that the count key does not exist: the frame was already deleted or was
	// never stored. No key was created.
	Missing bool `json:"missing,omitempty"`
	// Remaining is the new reference count, or 0 if the frame is gone.
	Remaining int64 `json:"remaining"`
	// Deleted counts the data keys that were unlinked.
	Deleted int64 `json:"deleted"`
}

// DecrementFrames is the body of POST /v1/frames/{source}/decr. The Idempotency-Key header
// makes it safe to retry.
type DecrementFrames struct {
	NodeTag    NodeTag     `json:"node_tag,omitempty"`
	Decrements []Decrement `json:"decrements"`
}

// FrameInfo is one frame as GET /v1/frames/{source} lists it.
type FrameInfo struct {
	Frame string `json:"frame"` // P__n
	// Count is the reference count, or -1 if the count key is missing.
	Count int64 `json:"count"`
	// Sizes maps each stored size to its length in bytes.
	Sizes map[string]int64 `json:"sizes"`
}

// FramePage is the response to GET /v1/frames/{source}.
type FramePage struct {
	Frames []FrameInfo `json:"frames"`
	// Next is the ?cursor= of the next page. It is empty on the last page.
	Next string `json:"next,omitempty"`
}

// PutFrame is the response to PUT /v1/frames/{source}/{frame}.
type PutFrame struct {
	Keys  []string    `json:"keys"`
	Node  NodeTag     `json:"node_tag"`
	To    ClusterName `json:"cluster"`
	Count int64       `json:"count"`
}
