// Package tidbconf generates the configuration files of PD, TiKV and TiDB from the
// parameters of a persistent instance, for all drivers.
package tidbconf

import (
	"bytes"
	"encoding/json"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Settings maps dotted names ("log.level") to TOML literals.
type Settings map[string]string

// Parse reads a JSON object that mirrors the configuration file of one kind of server:
// "pd", "tikv" or "tidb". Empty input yields no settings. own lists the dotted names that
// are reserved, along with everything nested in them.
//
// Errors: ErrInvalidArgument with Field "parameters.<kind>" and the setting.
func Parse(kind string, object json.RawMessage, own []string) (Settings, error) {
	s := Settings{}
	if len(object) > 0 {
		if err := s.read("", object); err != nil {
			return nil, wire.InField("parameters."+kind, err)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s)) {
		for _, o := range own {
			if name == o || strings.HasPrefix(name, o+".") || strings.HasPrefix(o, name+".") {
				return nil, wire.InField("parameters."+kind, wire.Errorf(wire.CodeInvalidArgument, "%q is set by FrameDB: leave it out", name))
			}
		}
	}
	return s, nil
}

// Set sets a setting to a string, number, boolean or list of those.
func (s Settings) Set(name string, value any) { s[name] = literal(value) }

// TOML returns the file, with one setting per line, sorted by name. It uses no tables, so
// the order of the lines does not matter.
func (s Settings) TOML() string {
	var b strings.Builder
	for _, name := range slices.Sorted(maps.Keys(s)) {
		b.WriteString(key(name) + " = " + s[name] + "\n")
	}
	return b.String()
}

func (s Settings) read(prefix string, object json.RawMessage) error {
	var values map[string]json.RawMessage
	if err := json.Unmarshal(object, &values); err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	for name, text := range values {
		if name == "" || strings.ContainsAny(name, ".\"\\\n\r") {
			return wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid setting name", name)
		}
		if bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) {
			if err := s.read(prefix+name+".", text); err != nil {
				return err
			}
			continue
		}
		dec := json.NewDecoder(bytes.NewReader(text))
		dec.UseNumber()
		var value any
		if err := dec.Decode(&value); err != nil || !plain(value) {
			return wire.Errorf(wire.CodeInvalidArgument, "%q has a value that TOML cannot express", prefix+name)
		}
		s.Set(prefix+name, value)
	}
	return nil
}

// plain reports whether the JSON form of a value is valid TOML. That excludes null and
// objects inside lists.
func plain(value any) bool {
	switch v := value.(type) {
	case []any:
		return !slices.ContainsFunc(v, func(e any) bool { return !plain(e) })
	case nil, map[string]any:
		return false
	}
	return true
}

// literal encodes a plain value, for which JSON and TOML have the same syntax.
func literal(value any) string {
	b, err := json.Marshal(value)
	if err != nil {
		panic(err) // it came out of JSON, or is a constant of ours
	}
	return string(b)
}

var bare = regexp.MustCompile(`^[A-Za-z0-9_-]+$`)

func key(dotted string) string {
	parts := strings.Split(dotted, ".")
	for i, p := range parts {
		if !bare.MatchString(p) {
			parts[i] = literal(p)
		}
	}
	return strings.Join(parts, ".")
}
