package wire

import (
	"encoding/json"
	"strconv"
	"strings"
)

// A mapping is encoded and decoded several times on its way through three agents, and
// encoding/json scans its metadata three times in each step. This file therefore has a
// specialized encoder and decoder for mappings.

// AppendJSON appends the same JSON as json.Marshal. Metadata must be valid JSON.
func (m *Mapping) AppendJSON(b []byte) []byte {
	b = appendString(append(b, `{"source_id":`...), string(m.Source))
	b = appendString(append(b, `,"node_tag":`...), string(m.NodeTag))
	b = appendString(append(b, `,"cluster":`...), string(m.Cluster))
	b = appendMetadata(b, m.Metadata)
	b = strconv.AppendUint(append(b, `,"create_index":`...), m.CreateIndex, 10)
	b = strconv.AppendUint(append(b, `,"modify_index":`...), m.ModifyIndex, 10)
	if m.Stage != nil {
		stage, _ := json.Marshal(m.Stage) // cannot fail
		b = append(append(b, `,"stage":`...), stage...)
	}
	if m.Placed {
		b = append(b, `,"placed":true`...)
	}
	if m.RestartIndex != 0 {
		b = strconv.AppendUint(append(b, `,"restart_index":`...), m.RestartIndex, 10)
	}
	return append(b, '}')
}

func appendMetadata(b []byte, metadata json.RawMessage) []byte {
	switch {
	case len(metadata) == 0:
		return b
	case IsPlainObject(metadata):
		return append(append(b, `,"metadata":`...), metadata...)
	}
	text, err := json.Marshal(metadata)
	if err != nil {
		panic(err)
	}
	return append(append(b, `,"metadata":`...), text...)
}

// ReadMapping is a fast path for decoding a complete or partial mapping. See
// [ReadDecrementFrames] for the meaning of plain. Empty values are not plain, so an empty
// field in m was absent from body. The fields share no memory with body or with each
// other.
func ReadMapping(body []byte) (m Mapping, plain bool) {
	r := plainReader{s: string(body)}
	for i := r.open('{'); r.member(i, '}'); i++ {
		switch name := r.name(); {
		case name == "source_id" && m.Source == "":
			m.Source = SourceID(r.nonEmpty())
		case name == "node_tag" && m.NodeTag == "":
			m.NodeTag = NodeTag(r.nonEmpty())
		case name == "cluster" && m.Cluster == "":
			m.Cluster = ClusterName(r.nonEmpty())
		case name == "metadata" && m.Metadata == nil:
			m.Metadata = json.RawMessage(r.object())
		case name == "create_index" && m.CreateIndex == 0:
			m.CreateIndex = r.index()
		case name == "modify_index" && m.ModifyIndex == 0:
			m.ModifyIndex = r.index()
		case name == "stage" && m.Stage == nil:
			r.bad = json.Unmarshal([]byte(r.object()), &m.Stage) != nil || r.bad
		case name == "placed" && !m.Placed:
			m.Placed = r.isTrue()
		case name == "restart_index" && m.RestartIndex == 0:
			m.RestartIndex = r.index()
		default:
			r.bad = true
		}
	}
	return m, r.end()
}

// nonEmpty reads a non-empty string and returns a copy.
func (r *plainReader) nonEmpty() string {
	s := strings.Clone(r.str())
	r.bad = r.bad || s == ""
	return s
}

// isTrue reads the word true. False is an empty value, and so is not plain.
func (r *plainReader) isTrue() bool {
	r.space()
	end, ok := wordEnd(r.s, r.pos, "true")
	if !ok {
		r.bad = true
		return false
	}
	r.pos = end
	return true
}

// index reads a number above zero.
func (r *plainReader) index() uint64 {
	n := r.number()
	r.bad = r.bad || n <= 0
	return uint64(n)
}

// object reads an object that satisfies IsPlainObject.
func (r *plainReader) object() string {
	r.space()
	start := r.pos
	end, ok := plainEnd(r.s, start, plainDepth)
	if !ok || r.s[start] != '{' {
		r.bad = true
		return ""
	}
	r.pos = end
	return r.s[start:end]
}

// IsPlainObject reports whether b is a JSON object that encoding/json would write
// unchanged: it has no white space, no escapes and no characters that need escaping. False
// negatives are possible.
func IsPlainObject(b []byte) bool {
	end, ok := plainEnd(b, 0, plainDepth)
	return ok && end == len(b) && b[0] == '{'
}

// plainDepth is the maximum nesting depth of a plain value.
const plainDepth = 8

// plainEnd returns the end of the value that starts at i, and whether that value is plain
// (see IsPlainObject).
func plainEnd[T string | []byte](s T, i, depth int) (end int, ok bool) {
	if i >= len(s) || depth == 0 {
		return 0, false
	}
	switch c := s[i]; c {
	case '{', '[':
		return plainListEnd(s, i, depth)
	case '"':
		return plainStringEnd(s, i)
	case 't', 'n':
		return wordEnd(s, i, "true", "null")
	case 'f':
		return wordEnd(s, i, "false")
	}
	return numberEnd(s, i)
}

// plainListEnd is plainEnd for an object or array.
func plainListEnd[T string | []byte](s T, i, depth int) (end int, ok bool) {
	named := s[i] == '{'
	last := byte(']')
	if named {
		last = '}'
	}
	if i++; isAt(s, i, last) {
		return i + 1, true
	}
	for {
		if named {
			if i, ok = plainStringEnd(s, i); !ok || !isAt(s, i, ':') {
				return 0, false
			}
			i++
		}
		if i, ok = plainEnd(s, i, depth-1); !ok {
			return 0, false
		}
		if isAt(s, i, last) {
			return i + 1, true
		}
		if !isAt(s, i, ',') {
			return 0, false
		}
		i++
	}
}

func isAt[T string | []byte](s T, i int, c byte) bool { return i < len(s) && s[i] == c }

func plainStringEnd[T string | []byte](s T, i int) (end int, ok bool) {
	if !isAt(s, i, '"') {
		return 0, false
	}
	for i++; i < len(s); i++ {
		switch c := s[i]; {
		case c == '"':
			return i + 1, true
		case !isPlainByte(c) || c == '<' || c == '>' || c == '&':
			return 0, false
		}
	}
	return 0, false
}

func wordEnd[T string | []byte](s T, i int, words ...string) (end int, ok bool) {
	for _, w := range words {
		if len(s)-i >= len(w) && string(s[i:i+len(w)]) == w {
			return i + len(w), true
		}
	}
	return 0, false
}

func numberEnd[T string | []byte](s T, i int) (end int, ok bool) {
	if isAt(s, i, '-') {
		i++
	}
	integerEnd := digitsEnd(s, i)
	if integerEnd == i || s[i] == '0' && integerEnd > i+1 {
		return 0, false
	}
	if i = integerEnd; isAt(s, i, '.') {
		end := digitsEnd(s, i+1)
		if end == i+1 {
			return 0, false
		}
		i = end
	}
	if isAt(s, i, 'e') || isAt(s, i, 'E') {
		if i++; isAt(s, i, '+') || isAt(s, i, '-') {
			i++
		}
		end := digitsEnd(s, i)
		if end == i {
			return 0, false
		}
		i = end
	}
	return i, true
}

// digitsEnd returns the index of the first non-digit at or after i.
func digitsEnd[T string | []byte](s T, i int) int {
	for i < len(s) && '0' <= s[i] && s[i] <= '9' {
		i++
	}
	return i
}
