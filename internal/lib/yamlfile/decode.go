package yamlfile

import (
	"encoding/json"
	"fmt"
	"math"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"github.com/framedb/framedb/internal/lib/units"
)

const (
	// maxExpansion bounds how many times aliases may multiply the size of a file.
	maxExpansion = 100
	// maxDepth bounds nesting, and so ends an alias that contains itself.
	maxDepth = 1000
)

type decoder struct {
	fields fieldCache
	budget int64 // bytes that may still be visited
	depth  int
}

func errorAt(n *yaml.Node, path, format string, args ...any) error {
	if path != "" {
		path += ": "
	}
	return fmt.Errorf("line %d: %s%s", n.Line, path, fmt.Sprintf(format, args...))
}

// enter resolves an alias and charges the node to the limits. The caller defers leave.
func (d *decoder) enter(n *yaml.Node, path string) (*yaml.Node, error) {
	target := n
	if n.Kind == yaml.AliasNode {
		target = n.Alias
	}
	d.depth++
	d.budget -= int64(len(target.Value)) + 8
	switch {
	case d.depth > maxDepth:
		return nil, errorAt(n, path, "it is nested more than %d levels deep, or contains itself", maxDepth)
	case d.budget < 0:
		return nil, errorAt(n, path, "aliases expand the file too much: use fewer or smaller ones")
	case target.Style&yaml.TaggedStyle != 0 && !slices.Contains([]string{"!!str", "!!int", "!!float", "!!bool", "!!null", "!!map", "!!seq"}, target.Tag):
		return nil, errorAt(n, path, "the tag %.60q is not supported: put text that starts with ! in quotes", target.Tag)
	case hasCurlyQuote(target):
		return nil, errorAt(n, path, curlyQuoteMessage, target.Value)
	}
	return target, nil
}

func (d *decoder) leave() { d.depth-- }

const curlyQuoteMessage = `%.60q begins with a curly quote: use straight quotes (")`

// hasCurlyQuote reports whether unquoted text begins with a quote that a word processor has replaced.
// If the text goes on behind the closing quote, as in «Hall» 1, the quotes belong to it.
func hasCurlyQuote(n *yaml.Node) bool {
	isPlain := n.Kind == yaml.ScalarNode && n.Style == 0
	return isPlain && strings.IndexAny(n.Value, "“”„‘’‚«»") == 0 && !quotedWord.MatchString(n.Value) && !elision.MatchString(n.Value)
}

// elision matches text that begins with an apostrophe and has no closing quote, such as ’t Hoekje.
// Word processors write that apostrophe as ‘ too.
var elision = regexp.MustCompile(`^(’|‘\pL[ -]).*[^‘’]$`)

// quotedWord matches text that goes on behind a quotation. A single quote before a letter is an apostrophe.
var quotedWord = regexp.MustCompile(`^([«»][^«»]*[«»].|[“”„][^“”]*[“”].|[‘’‚][^‘’]*[‘’]\PL)`)

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.Tag == "!!null" }

func (d *decoder) decode(n *yaml.Node, v reflect.Value, path string) error {
	n, err := d.enter(n, path)
	defer d.leave()
	switch {
	case err != nil:
		return err
	case v.Type() == reflect.TypeFor[json.RawMessage]():
		value, err := d.untyped(n, path)
		text, _ := json.Marshal(value) // cannot fail: untyped returns JSON's types
		v.SetBytes(text)
		return err
	case isNull(n):
		return nil
	}
	switch v.Kind() {
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		return d.decode(n, v.Elem(), path)
	case reflect.Struct:
		return d.decodeStruct(n, v, path)
	case reflect.Map:
		return d.decodeMap(n, v, path)
	case reflect.Slice:
		return d.decodeList(n, v, path)
	}
	if n.Kind != yaml.ScalarNode {
		return errorAt(n, path, "give a single value, not a list or keys")
	}
	if err := checkUnit(n, path); err != nil {
		return err
	}
	return decodeScalar(n, v, path)
}

func (d *decoder) decodeStruct(n *yaml.Node, v reflect.Value, path string) error {
	pairs, err := d.pairs(n, path)
	if err != nil {
		return err
	}
	fields := d.fields.get(v.Type())
	given := make([]bool, len(fields))
	for _, p := range pairs {
		i := slices.IndexFunc(fields, func(f field) bool { return strings.EqualFold(f.name, p.key.Value) }) // as encoding/json
		if i < 0 {
			var names []string
			for _, f := range fields {
				names = append(names, f.name)
			}
			return errorAt(p.key, path, "unknown field %.60q: give some of %s", p.key.Value, strings.Join(names, ", "))
		}
		if given[i] {
			return errorAt(p.key, path, "%s is already set", fields[i].name)
		}
		given[i] = true
		if err := d.decode(p.value, v.FieldByIndex(fields[i].index), strings.TrimPrefix(path+"."+fields[i].name, ".")); err != nil {
			return err
		}
	}
	return nil
}

// decodeMap leaves an empty map nil, so that it equals an omitted one.
func (d *decoder) decodeMap(n *yaml.Node, v reflect.Value, path string) error {
	pairs, err := d.pairs(n, path)
	if err != nil || len(pairs) == 0 {
		return err
	}
	v.Set(reflect.MakeMap(v.Type()))
	for _, p := range pairs {
		value := reflect.New(v.Type().Elem()).Elem()
		if err := d.decode(p.value, value, path); err != nil {
			return err
		}
		v.SetMapIndex(reflect.ValueOf(p.key.Value).Convert(v.Type().Key()), value)
	}
	return nil
}

func (d *decoder) decodeList(n *yaml.Node, v reflect.Value, path string) error {
	if n.Kind != yaml.SequenceNode {
		return errorAt(n, path, `give a list, as [a, b] or as lines that start with "- "`)
	}
	for i, item := range n.Content {
		v.Grow(1)
		v.SetLen(i + 1)
		if err := d.decode(item, v.Index(i), path); err != nil {
			return err
		}
	}
	return nil
}

// thousands matches a number whose points may separate thousands, such as 3.000 or 1.000MiB.
var thousands = regexp.MustCompile(`^[1-9][0-9]{0,2}((\.[0-9]{3})+ ?B?$|\.000 ?[kKMGTPmshd])`)

func decodeScalar(n *yaml.Node, v reflect.Value, path string) error {
	switch v.Kind() {
	case reflect.String:
		v.SetString(n.Value)
		if strings.HasSuffix(path, "storage_size") && !thousands.MatchString(n.Value) { // Kubernetes spells 10GiB as 10Gi
			v.SetString(units.Quantity(n.Value))
		}
	case reflect.Bool:
		switch strings.ToLower(n.Value) {
		case "true", "yes", "y", "on":
			v.SetBool(true)
		case "false", "no", "n", "off":
		default:
			return errorAt(n, path, "%.60q is not allowed: give true or false", n.Value)
		}
	case reflect.Float64:
		number, err := strconv.ParseFloat(n.Value, 64)
		if err != nil || math.IsNaN(number) || math.IsInf(number, 0) {
			return errorAt(n, path, "%.60q is not allowed: give a number such as 5 or 0.5, without a unit", n.Value)
		}
		v.SetFloat(number)
	default:
		if thousands.MatchString(n.Value) {
			return errorAt(n, path, "%.60q is ambiguous: write the number without a point", n.Value)
		}
		number, isInteger := parseInteger(n.Value)
		if !isInteger && isByteSize(path) {
			var err error
			if number, err = units.ParseSize(n.Value); err != nil {
				return errorAt(n, path, "%.60q is not a size: %v", n.Value, err)
			}
		} else if !isInteger && strings.HasSuffix(path, "_ms") {
			d, err := units.ParseDuration(n.Value)
			if err != nil || d%time.Millisecond != 0 {
				return errorAt(n, path, "%.60q is not allowed: give whole milliseconds, or a duration such as 90s or 7d", n.Value)
			}
			number = d.Milliseconds()
		} else if !isInteger || v.OverflowInt(number) {
			return errorAt(n, path, "%.60q is not allowed: give a whole number without a unit", n.Value)
		}
		v.SetInt(number)
	}
	return nil
}

// parseInteger reads 010 as ten. It also accepts 1_000, 0x10, 3.0 and 1e6.
func parseInteger(s string) (int64, bool) {
	for _, base := range []int{10, 0} {
		if n, err := strconv.ParseInt(s, base, 64); err == nil {
			return n, true
		}
	}
	f, err := strconv.ParseFloat(s, 64)
	return int64(f), err == nil && f == math.Trunc(f) && math.Abs(f) <= 1<<53
}

var jsonNumber = regexp.MustCompile(`^-?(0|[1-9][0-9]*)(\.[0-9]+)?([eE][-+]?[0-9]+)?$`)

// untyped decodes a value for a field of type any, into the types that JSON has. Numbers keep their digits.
func (d *decoder) untyped(n *yaml.Node, path string) (any, error) {
	n, err := d.enter(n, path)
	defer d.leave()
	switch {
	case err != nil || isNull(n):
		return nil, err
	case n.Kind == yaml.MappingNode:
		pairs, err := d.pairs(n, path)
		object := make(map[string]any, len(pairs))
		for i := 0; i < len(pairs) && err == nil; i++ {
			object[pairs[i].key.Value], err = d.untyped(pairs[i].value, path)
		}
		return object, err
	case n.Kind == yaml.SequenceNode:
		list := make([]any, len(n.Content))
		for i := 0; i < len(list) && err == nil; i++ {
			list[i], err = d.untyped(n.Content[i], path)
		}
		return list, err
	case n.Tag == "!!bool":
		return strings.EqualFold(n.Value, "true"), nil
	case (n.Style == 0 || n.Tag != "!!str") && jsonNumber.MatchString(n.Value):
		return json.Number(n.Value), nil
	}
	return n.Value, nil
}

// lacksValue reports whether an entry between braces is a key alone, which is how YAML reads
// {hz:50}. It is false for {hz: }, whose empty value stands after the colon.
func lacksValue(key, value *yaml.Node) bool {
	adjacent := value.Line == key.Line && value.Column <= key.Column+utf8.RuneCountInString(key.Value)
	return key.Style == 0 && isNull(value) && value.Value == "" && (adjacent || strings.ContainsAny(key.Value, ":= "))
}

type pair struct{ key, value *yaml.Node }

// pairs returns the keys of a mapping, followed by those that it merges with <<.
func (d *decoder) pairs(n *yaml.Node, path string) ([]pair, error) {
	n, err := d.enter(n, path)
	defer d.leave()
	if err != nil {
		return nil, err
	}
	if n.Kind != yaml.MappingNode {
		return nil, errorAt(n, path, `give keys with values, as in "key: value"`)
	}
	var list []pair
	var merged []*yaml.Node
	seen := map[string]bool{}
	for i := 0; i < len(n.Content); i += 2 {
		key, value := n.Content[i], n.Content[i+1]
		d.budget -= int64(len(key.Value)) + 8
		switch {
		case key.Kind != yaml.ScalarNode:
			return nil, errorAt(key, path, "a key must be text")
		case key.Tag == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case key.Tag == "!!merge":
			merged = append(merged, value)
		case hasCurlyQuote(key):
			return nil, errorAt(key, path, curlyQuoteMessage, key.Value)
		case n.Style&yaml.FlowStyle != 0 && lacksValue(key, value):
			return nil, errorAt(key, path, `%.60q has no value: write "key: value" with a space after the colon`, key.Value)
		case seen[key.Value]:
			return nil, errorAt(key, path, "%.60q is already set", key.Value)
		default:
			seen[key.Value], list = true, append(list, pair{key, value})
		}
	}
	for _, other := range merged {
		more, err := d.pairs(other, path)
		if err != nil {
			return nil, err
		}
		d.budget -= 8 * int64(len(more))
		for _, p := range more {
			if !seen[p.key.Value] {
				seen[p.key.Value], list = true, append(list, p)
			}
		}
	}
	return list, nil
}
