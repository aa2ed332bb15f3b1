// Package metadata reads the fields of a mapping's metadata that FrameDB acts on. Every
// writer and reader in Go uses it. The Python package follows the same rules, and the tests
// of both read testdata/cases.json.
package metadata

import (
	"cmp"
	"encoding/json"
	"math"
	"strconv"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/framekeys"
)

// MaxCount is the largest reference count.
const MaxCount = 1 << 53

// Fields holds what a mapping's metadata specify. A field that is missing, null or
// unusable has its default.
type Fields struct {
	// Sizes lists the sizes to store; empty means all. If SizesErr is set, it holds the usable
	// entries, which a decrement must still delete.
	Sizes []string
	// RefCount is the reference count of a new frame, 1 by default. 0 means that nobody reads
	// the frames on this node tag.
	RefCount int64
	// HasRefCount reports whether the metadata give a usable RefCount.
	HasRefCount bool
	// Groups enables consumer groups, which together hold one reference of RefCount.
	Groups bool
	// History is the number of frames kept for groups that start later, 1 by default.
	History int
	// Local keeps the pixels in the shared memory of one node, instead of Redis. It needs Groups.
	Local bool
	// BackPressure enables back-pressure messages.
	BackPressure bool

	// Each error is an ErrInvalidArgument in the field "metadata.<name>", or nil. Without
	// Groups, "history" belongs to the application and is not checked.
	SizesErr, RefCountErr, GroupsErr, HistoryErr, LocalErr, BackPressureErr error
}

// Err returns the error of the first unusable field, or nil.
func (f *Fields) Err() error {
	return cmp.Or(f.SizesErr, f.RefCountErr, f.GroupsErr, f.HistoryErr, f.LocalErr, f.BackPressureErr)
}

// Unusable returns the ErrConflict of a client that needs a field with the error err, or nil for nil.
func Unusable(tag wire.NodeTag, err error) error {
	if err == nil {
		return nil
	}
	return wire.InField("metadata", wire.Errorf(wire.CodeConflict, "cannot use the mapping on node tag %q: %v", tag, err))
}

// Parse reads a mapping's metadata. An unusable field does not affect the others. Text
// that is not a JSON object has no fields.
func Parse(text json.RawMessage) Fields {
	f := Fields{RefCount: 1, History: 1}
	var raw struct {
		Sizes        json.RawMessage `json:"sizes"`
		RefCount     json.RawMessage `json:"ref_count"`
		Groups       json.RawMessage `json:"groups"`
		History      json.RawMessage `json:"history"`
		Local        json.RawMessage `json:"local_source"`
		BackPressure json.RawMessage `json:"back_pressure"`
	}
	if len(text) == 0 || json.Unmarshal(text, &raw) != nil {
		return f
	}
	if isSet(raw.Sizes) {
		f.Sizes, f.SizesErr = parseSizes(raw.Sizes)
	}
	if isSet(raw.RefCount) {
		f.RefCount, f.RefCountErr = parseCount(raw.RefCount)
		f.HasRefCount = f.RefCountErr == nil
	}
	_, f.GroupsErr = parseBool("groups", raw.Groups)
	f.Groups = wire.HasGroups(text)
	if f.Groups && isSet(raw.History) {
		f.History, f.HistoryErr = wire.HistoryOf(text)
	}
	if f.Local, f.LocalErr = parseBool(LocalField, raw.Local); f.Local && !f.Groups {
		f.Local, f.LocalErr = false, wire.InField("metadata."+LocalField, wire.Errorf(wire.CodeInvalidArgument, "a local source needs consumer groups: give --groups as well"))
	}
	f.BackPressure, f.BackPressureErr = parseBool("back_pressure", raw.BackPressure)
	return f
}

func isSet(value json.RawMessage) bool { return len(value) > 0 && string(value) != "null" }

func unusable(field string, value json.RawMessage, remedy string) error {
	return wire.InField("metadata."+field, wire.Errorf(wire.CodeInvalidArgument, "%.100q is not allowed: give %s", value, remedy))
}

func parseSizes(value json.RawMessage) ([]string, error) {
	var sizes []string
	if json.Unmarshal(value, &sizes) == nil && framekeys.CheckSizes(sizes...) == nil {
		return sizes, nil
	}
	var entries []any
	json.Unmarshal(value, &entries) // anything but a list has no entries
	sizes = nil
	for _, entry := range entries {
		if size, _ := entry.(string); framekeys.CheckSizes(size) == nil && len(sizes) < wire.MaxIngestSizes {
			sizes = append(sizes, size)
		}
	}
	return sizes, unusable("sizes", value, "a list of at most "+strconv.Itoa(wire.MaxIngestSizes)+" sizes, each <W>x<H>")
}

// parseCount accepts 2, 2.0 and "2": many JSON encoders and templates write counts so.
func parseCount(value json.RawMessage) (int64, error) {
	var number json.Number
	if json.Unmarshal(value, &number) == nil {
		if n, err := number.Float64(); err == nil && n >= 0 && n <= MaxCount && n == math.Trunc(n) {
			return int64(n), nil
		}
	}
	return 1, unusable("ref_count", value, "a whole number from 0 to 2^53")
}

func parseBool(field string, value json.RawMessage) (bool, error) {
	if isSet(value) && string(value) != "true" && string(value) != "false" {
		return false, unusable(field, value, "true or false")
	}
	return string(value) == "true", nil
}
