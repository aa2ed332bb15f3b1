package groupstore

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// forwardedPrefix begins the meta of each forwarded frame. Such a meta has the higher limit wherever
// it goes, so a recording of a stage's source can be replayed.
const forwardedPrefix = `{"origin":"`

func metaLimit(meta []byte) int {
	if bytes.HasPrefix(meta, []byte(forwardedPrefix)) {
		return wire.MaxForwardedMeta
	}
	return wire.MaxMeta
}

// ID identifies the frame across redeliveries; see [wire.ConsumedFrame].
func ID(d *Delivery) string { return string(d.Frame.Source()) + "-" + string(d.Mark) }

// OriginOf returns the source that first had a forwarded frame, and "" for any other frame.
func OriginOf(d *Delivery) wire.SourceID {
	rest, forwarded := bytes.CutPrefix(d.Meta, []byte(forwardedPrefix))
	if !forwarded {
		return ""
	}
	origin, _, _ := bytes.Cut(rest, []byte(`"`))
	if _, after, _ := strings.Cut(string(d.Frame.Source()), "."); after == string(origin) {
		return wire.SourceID(after)
	}
	return ""
}

// ForwardedMeta returns the meta that a frame has behind a stage: its own, with the given keys laid
// over it, and its origin. size is the one that the stage has read, to which given boxes refer,
// unless they are the old ones.
//
// Errors: ErrInvalidArgument, ErrTooLarge.
func ForwardedMeta(d *Delivery, origin wire.SourceID, given json.RawMessage, size string) (json.RawMessage, error) {
	fields, err1 := fieldsOf(d.Meta)
	added, err2 := fieldsOf(given)
	if err1 != nil || err2 != nil {
		return nil, wire.InField("meta", wire.Errorf(wire.CodeInvalidArgument, "not valid JSON"))
	}
	id := fields["origin_id"]
	if id == nil || d.Frame.Source() == origin {
		id = quote(ID(d))
	}
	hasNewBoxes := added["boxes"] != nil && !isSameJSON(added["boxes"], fields["boxes"])
	if hasNewBoxes && (added["boxes_size"] == nil || hasCopiedSize(added, fields)) {
		added["boxes_size"] = quote(size)
	}
	maps.Copy(fields, added)
	fields["origin_id"] = id
	delete(fields, "origin")
	var rest bytes.Buffer
	encoder := json.NewEncoder(&rest)
	encoder.SetEscapeHTML(false)
	encoder.Encode(fields) // cannot fail: its values were parsed
	meta := slices.Concat([]byte(forwardedPrefix+origin+`",`), rest.Bytes()[1:rest.Len()-1])
	if len(meta) > wire.MaxForwardedMeta {
		return nil, wire.InField("meta", wire.Errorf(wire.CodeTooLarge, "the frame's meta would have %d bytes, which exceeds the limit of %d: pass large results as named data, with data= in Python or ForwardData in Go", len(meta), wire.MaxForwardedMeta))
	}
	return meta, (&Announcement{Meta: meta}).Check()
}

// hasCopiedSize reports whether a boxes_size came with a copy of the old meta, and describes none of the given boxes.
func hasCopiedSize(added, old map[string]json.RawMessage) bool {
	if !isSameJSON(added["origin_id"], old["origin_id"]) || !isSameJSON(added["boxes_size"], old["boxes_size"]) {
		return false
	}

	known := cornersOf(old["boxes"])
	return !slices.ContainsFunc(cornersOf(added["boxes"]), func(corners string) bool { return slices.Contains(known, corners) })
}

// cornersOf returns a text for the corners of each box, which is the same however JSON spells them.
func cornersOf(boxes json.RawMessage) (all []string) {
	var entries []any
	_ = json.Unmarshal(boxes, &entries) // any other value has no boxes

	for _, entry := range entries {
		if fields, isObject := entry.(map[string]any); isObject {
			entry = fields["box"]
		}
		all = append(all, fmt.Sprint(entry))
	}
	return all
}

// fieldsOf returns the members of a meta. One that is no object becomes the member "meta".
func fieldsOf(meta json.RawMessage) (map[string]json.RawMessage, error) {
	fields := map[string]json.RawMessage{}
	switch meta = bytes.TrimSpace(meta); {
	case len(meta) == 0 || string(meta) == "null":
		return fields, nil
	case meta[0] == '{':
		err := json.Unmarshal(meta, &fields)
		return fields, err
	}
	var value json.RawMessage
	err := json.Unmarshal(meta, &value)
	fields["meta"] = value
	return fields, err
}

// isSameJSON reports whether two values differ in white space at most.
func isSameJSON(a, b json.RawMessage) bool {
	var first, second bytes.Buffer
	if b == nil || json.Compact(&first, a) != nil || json.Compact(&second, b) != nil {
		return false
	}
	return bytes.Equal(first.Bytes(), second.Bytes())
}

func quote(s string) json.RawMessage {
	text, _ := json.Marshal(s) // cannot fail
	return text
}
