// Package framekeys recognizes and orders the Redis keys of frames, for the code that scans them.
package framekeys

import (
	"cmp"
	_ "embed"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Script defines the key format for the Lua libraries.
//
//go:embed keys.lua
var Script string

// A scan examines ScanCount keys in a step. SCAN, MGET and EXISTS each take the master about 0.3 ms
// for them, so ScanPause between steps limits the scan to about a fifth of the master's time.
const (
	ScanCount = "300"
	ScanPause = 2 * time.Millisecond
)

// DescriptorPrefix followed by a frame's name is the key of its descriptor; see frames.Descriptor.
const DescriptorPrefix = "framedb:local:"

// ParseDescriptorKey returns the frame of a descriptor's key.
func ParseDescriptorKey(key string) (wire.FrameKey, bool) {
	name, found := strings.CutPrefix(key, DescriptorPrefix)
	if !found {
		return wire.FrameKey{}, false
	}
	return wire.ParseFrame(name)
}

// Found collects the frame keys of one step.
type Found struct {
	Data   []DataKey
	Named  []DataKey // with a NamedSuffix as their Size
	Counts []wire.FrameKey
	Local  []wire.FrameKey // frames with a descriptor
}

// DataKey is the key of one size of a frame.
type DataKey struct {
	Frame wire.FrameKey
	Size  string
}

// Add records a key if it belongs to a frame.
func (k *Found) Add(key string) {
	if frame, ok := wire.ParseCountKey(key); ok && numbered(frame) {
		k.Counts = append(k.Counts, frame)
	} else if frame, size, ok := wire.ParseDataKey(key); ok && numbered(frame) && IsSize(size) {
		k.Data = append(k.Data, DataKey{frame, size})
	} else if _, isNamed := ParseNamedSuffix(size); ok && numbered(frame) && isNamed {
		k.Named = append(k.Named, DataKey{frame, size})
	} else if frame, ok := ParseDescriptorKey(key); ok {
		k.Local = append(k.Local, frame)
	}
}

// numbered reports whether both counters in a frame's prefix are numbers. The sweep
// deletes keys, so it checks them more strictly than readers do.
func numbered(frame wire.FrameKey) bool {
	_, counters, _ := strings.Cut(frame.Prefix, "?")
	updates, restarts, _ := strings.Cut(counters, "?")
	_, updatesOK := PlainNumber(updates)
	_, restartsOK := PlainNumber(restarts)
	return updatesOK && restartsOK
}

// PlainNumber parses up to 18 digits without a sign or leading zeros.
func PlainNumber(s string) (n uint64, ok bool) {
	if s == "" || len(s) > len("999999999999999999") || s[0] == '0' && len(s) > 1 {
		return 0, false
	}
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
		n = n*10 + uint64(s[i]-'0')
	}
	return n, true
}

// CompareWritten orders the frames of one source by their counters and numbers.
func CompareWritten(a, b wire.FrameKey) int {
	return cmp.Or(compareCounters(a.Prefix, b.Prefix), cmp.Compare(a.Number, b.Number))
}

func compareCounters(a, b string) int {
	if a == b {
		return 0
	}
	as, bs := strings.Split(a, "?"), strings.Split(b, "?")
	for i := 1; i < min(len(as), len(bs)); i++ {
		x, _ := strconv.ParseUint(as[i], 10, 64)
		y, _ := strconv.ParseUint(bs[i], 10, 64)
		if x != y {
			return cmp.Compare(x, y)
		}
	}
	return strings.Compare(a, b)
}
