package s3

import (
	"bytes"
	"cmp"
	"encoding/xml"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

const dayMS = 24 * 60 * 60 * 1000

// lifecycleElements names the children that each element may have. Ignoring any other, such as a tag
// in a filter, would delete objects that the rule does not mean.
var lifecycleElements = map[string][]string{
	"LifecycleConfiguration": {"Rule"},
	"Rule":                   {"ID", "Status", "Prefix", "Filter", "Expiration"},
	"Filter":                 {"Prefix"},
	"Expiration":             {"Days"},
}

// element is a part of a lifecycle configuration.
type element struct {
	name, text string
	children   []*element
}

// child returns the child of that name, or nil. e may be nil.
func (e *element) child(name string) *element {
	if e == nil {
		return nil
	}
	if i := slices.IndexFunc(e.children, func(c *element) bool { return c.name == name }); i >= 0 {
		return e.children[i]
	}
	return nil
}

// value returns the text of an element, or "" for nil.
func (e *element) value() string { return cmp.Or(e, &element{}).text }

// parseLifecycle returns the valid rules of a LifecycleConfiguration, in its order.
func parseLifecycle(data []byte) (rules wire.ExpiryRules, err error) {
	root := &element{name: "LifecycleConfiguration"}

	d := xml.NewDecoder(bytes.NewReader(data))
	if name, _, err := nextElement(d); err != nil || name != root.name {
		return nil, malformedXML.errorf("the body is not an XML document with the root <%s>", root.name)
	}
	if err := root.read(d); err != nil {
		return nil, err
	}
	if _, _, err := nextElement(d); err != io.EOF {
		return nil, malformedXML.errorf("the body continues after </%s>", root.name)
	}
	if len(root.children) == 0 {
		return nil, malformedXML.errorf("give at least one <Rule>, or call DeleteBucketLifecycle")
	}

	for _, e := range root.children {
		rule, err := ruleOf(e)
		if err != nil {
			return nil, err
		}
		if rule.ID != "" && slices.ContainsFunc(rules, func(r wire.ExpiryRule) bool { return r.ID == rule.ID }) {
			return nil, invalidArgument.errorf("two rules have the ID %.80q: give each its own", rule.ID)
		}
		rules = append(rules, rule)
	}

	if err := rules.Validate(); err != nil {
		return nil, invalidArgument.errorf("%s", wire.AsError(err).Message)
	}
	return rules, nil
}

// read reads the content of an element whose start tag was the last token.
func (e *element) read(d *xml.Decoder) error {
	allowed := lifecycleElements[e.name]

	for {
		name, text, err := nextElement(d)
		switch {
		case err != nil:
			return malformedXML.errorf("the body is not valid XML: %.200s", err)
		case allowed != nil && strings.TrimSpace(text) != "":
			return malformedXML.errorf("<%s> has text: give only the elements %s", e.name, strings.Join(allowed, ", "))
		case name == "":
			e.text = text
			return nil
		case !slices.Contains(allowed, name):
			return notImplemented.errorf("FrameDB does not support <%.40s> in <%s>: give each rule only a prefix and a number of days", name, e.name)
		case name != "Rule" && e.child(name) != nil:
			return malformedXML.errorf("<%s> is repeated in <%s>: give it once", name, e.name)
		}

		child := &element{name: name}
		if err := child.read(d); err != nil {
			return err
		}
		e.children = append(e.children, child)
	}
}

func ruleOf(e *element) (wire.ExpiryRule, error) {
	filter, formerPrefix := e.child("Filter"), e.child("Prefix")
	prefix := cmp.Or(filter.child("Prefix"), formerPrefix).value()
	days, err := strconv.ParseInt(strings.TrimSpace(e.child("Expiration").child("Days").value()), 10, 32)

	switch status := e.child("Status").value(); {
	case status == "Disabled":
		return wire.ExpiryRule{}, notImplemented.errorf("FrameDB keeps no disabled rules: leave the rule out")
	case status != "Enabled":
		return wire.ExpiryRule{}, malformedXML.errorf("give each rule the <Status> Enabled")
	case filter != nil && formerPrefix != nil:
		return wire.ExpiryRule{}, malformedXML.errorf("a rule has both <Filter> and <Prefix>: give the prefix in <Filter>")
	case err != nil || days < 1:
		return wire.ExpiryRule{}, invalidArgument.errorf("give each rule an <Expiration> with a positive number of <Days>")
	case prefix == wire.WholeBucket || prefix == "/":
		return wire.ExpiryRule{}, invalidArgument.errorf("%q is not a folder: give one such as raw/, or an empty prefix for the whole bucket", prefix)
	}
	return wire.ExpiryRule{Folder: cmp.Or(prefix, wire.WholeBucket), AgeMS: days * dayMS, ID: e.child("ID").value()}, nil
}
