package config

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/knadh/koanf/v2"
	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
)

// formerValues holds the values that earlier versions read from the configuration file, where
// they differ from the literal text. Those versions followed YAML, in which 010 is the
// number 8 and 1.10 is 1.1. A deployment that already uses such a value keeps it.
type formerValues struct {
	values map[string]string             // by key
	tags   map[wire.NodeTag]wire.NodeTag // by the tag as written in the file
}

// formerText returns the string that earlier versions made of a YAML scalar.
func formerText(value any) string {
	switch v := value.(type) {
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	case bool:
		if v {
			return "1"
		}
		return "0"
	}
	return fmt.Sprint(value)
}

// useLiteralText replaces the file's scalars, also those in lists, by their literal text.
//
// Errors: ErrInvalidArgument with the key.
func useLiteralText(own *koanf.Koanf, literal map[string]json.RawMessage, old *formerValues) error {
	for _, f := range fields() {
		var value any
		d := json.NewDecoder(bytes.NewReader(literal[f.key]))
		if d.UseNumber(); f.inFile || d.Decode(&value) != nil {
			continue
		}
		// asTyped returns the text of a scalar, and notes what earlier versions read instead.
		asTyped := func(value, read any) any {
			switch value.(type) {
			case nil, []any, map[string]any:
				return read
			}
			typed, former := fmt.Sprint(value), formerText(read)
			if former != typed && f.key == "node_tag" {
				old.tags[wire.NodeTag(typed)] = wire.NodeTag(former)
			} else if former != typed {
				old.values[f.key] = former
			}
			return typed
		}
		result := asTyped(value, own.Get(f.key))
		switch read := result.(type) {
		case []any:
			list, _ := value.([]any)
			for i := range min(len(list), len(read)) {
				read[i] = asTyped(list[i], read[i])
			}
		case string:
			var err error
			if result, err = wholeNumber(f, read); err != nil {
				return wire.InField(f.key, err)
			}
		}
		own.Set(f.key, result)
	}
	return nil
}

var leadingZeros = regexp.MustCompile(`^([+-]?)0+([0-9])`)

// wholeNumber normalizes an integer for Go's parser. It rejects fractions, and durations
// without a unit.
func wholeNumber(f field, typed string) (string, error) {
	t := reflect.TypeFor[Config]().Field(f.index).Type
	if t == reflect.TypeFor[time.Duration]() {
		if _, err := strconv.ParseFloat(typed, 64); err == nil && strings.Trim(typed, "0") != "" {
			return "", wire.Errorf(wire.CodeInvalidArgument, "%q has no unit: give a duration such as 30s", typed)
		}
		return typed, nil
	}
	if (t.Kind() != reflect.Int && t.Kind() != reflect.Int64) || isSizeWithUnit(f, typed) || isMinFreePercent(f.key, typed) {
		return typed, nil
	}
	if n, err := strconv.ParseFloat(typed, 64); err == nil && strings.ContainsAny(typed, ".eE") && n == float64(int64(n)) && !strings.HasPrefix(typed, "0x") {
		return strconv.FormatInt(int64(n), 10), nil
	}
	if _, err := strconv.ParseInt(typed, 0, 64); err != nil && !leadingZeros.MatchString(typed) {
		return "", wire.Errorf(wire.CodeInvalidArgument, "%q is not a whole number", typed)
	}
	return leadingZeros.ReplaceAllString(typed, "$1$2"), nil
}

// keepFormer restores the string values in c.former if an earlier version created the data
// directory. The node name, namespaces and gossip label are then already in use as that
// version read them.
func (c *Config) keepFormer() {
	if c.Dev && c.DataDir == "" {
		return // the directory is temporary
	}
	dir := cmp.Or(c.former.values["data_dir"], c.DataDir, defaultDataDir)
	name, exists, err := datadir.ChooseName(dir, "")
	if err != nil || !exists {
		return
	}
	if _, err := os.Stat(filepath.Join(dir, datadir.AsTypedFile)); err == nil {
		return
	}
	for _, f := range fields() {
		v := reflect.ValueOf(c).Elem().Field(f.index)
		former, differs := c.former.values[f.key]
		if differs && v.Kind() == reflect.String && (f.key != "node_name" || former == string(name)) {
			c.addWarning(f.key, v.String(), former, "one of them created this data directory")
			v.SetString(former)
		}
	}
}

// addWarning records a startup warning that a value is not used as typed.
func (c *Config) addWarning(key, typed, used, reason string) {
	c.extra.Notes = append(c.extra.Notes, fmt.Sprintf("%s: %s is read as %s, as in earlier versions, because %s; to keep that, write %s: %q", key, typed, used, reason, key, used))
}

// expandHome replaces ~ in paths by the home directory. Earlier versions created a
// directory named ~ instead; a path that exists there stays in use.
//
// Errors: ErrInvalidArgument with the key, when there is no home directory.
func (c *Config) expandHome() error {
	v := reflect.ValueOf(c).Elem()
	for _, f := range fields() {
		path, isText := v.Field(f.index).Interface().(string)
		if !isText || path != "~" && !strings.HasPrefix(path, "~/") {
			continue
		}
		if before, err := filepath.Abs(path); err == nil {
			if _, err := os.Stat(before); err == nil {
				c.addWarning(f.key, path, before, "that path exists")
				v.Field(f.index).SetString(before)
				continue
			}
		}
		home, err := os.UserHomeDir()
		if err != nil {
			return wire.InField(f.key, wire.Errorf(wire.CodeInvalidArgument, "%q: %v: give an absolute path", path, err))
		}
		v.Field(f.index).SetString(filepath.Join(home, path[1:]))
	}
	return nil
}

// fileText is a koanf.Provider of a file's text.
type fileText []byte

func (t fileText) ReadBytes() ([]byte, error) { return t, nil }

func (t fileText) Read() (values map[string]any, err error) {
	err = yaml.Unmarshal(t, &values)
	return values, err
}

// FormerTag returns a node tag as earlier versions read it, and whether that differs.
func FormerTag(c *Config, tag wire.NodeTag) (wire.NodeTag, bool) {
	former, differs := c.former.tags[tag]
	return former, differs
}
