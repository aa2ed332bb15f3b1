// Package predictions finds the labels and scores in what models return: a stage's meta, the lists of Hugging
// Face's pipelines, torchvision's dicts and supervision's Detections.
//
// Python and the page follow the same rule. client/testdata/README.md describes it and its cases.
package predictions

import (
	"bytes"
	"encoding/json"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"
)

// maxLists bounds the lists within each other. The text of each is parsed again.
const maxLists = 4

// Prediction is a label that a model has given to an object, or to one of its boxes.
type Prediction struct {
	// Label is not empty. A number counts as its digits.
	Label string
	// Score is 0 without HasScore.
	Score    float64
	HasScore bool
}

// Of returns the predictions of a JSON value that have a label. A value of any other shape has none.
func Of(value []byte) []Prediction { return appendValue(nil, value, maxLists) }

// Fold returns a label in the form in which labels are compared.
func Fold(label string) string { return strings.ToLower(label) }

// Has reports whether one of the predictions has a label, in any letter case.
func Has(all []Prediction, label string) bool {
	label = Fold(label)
	return slices.ContainsFunc(all, func(p Prediction) bool { return Fold(p.Label) == label })
}

// IsField reports whether Of may read a label or a score from a field of this name.
func IsField(name string) bool {
	switch name {
	case "label", "text_labels", "class_name", "labels", "class_id", "score", "scores", "confidence":
		return true
	}
	return false
}

type entry struct {
	Label json.RawMessage `json:"label"`
	Score json.RawMessage `json:"score"`
}

// dict is a program's data, so any field may have another shape. encoding/json reports that, but still fills in
// the other fields.
type dict struct {
	entry
	Boxes []entry `json:"boxes"`
	Meta  *dict   `json:"meta"`

	TextLabels []json.RawMessage `json:"text_labels"`
	Data       struct {
		ClassName []json.RawMessage `json:"class_name"`
	} `json:"data"`
	Labels  []json.RawMessage `json:"labels"`
	ClassID []json.RawMessage `json:"class_id"`

	Scores     []json.RawMessage `json:"scores"`
	Confidence []json.RawMessage `json:"confidence"`
}

func appendValue(all []Prediction, value []byte, lists int) []Prediction {
	value = bytes.TrimSpace(value)
	if bytes.HasPrefix(value, []byte("{")) {
		return appendDict(all, value)
	}
	if lists == 0 || !bytes.Contains(value, []byte("{")) {
		return all
	}

	var list []json.RawMessage
	json.Unmarshal(value, &list) // other values leave it empty
	for _, element := range list {
		all = appendValue(all, element, lists-1)
	}
	return all
}

func appendDict(all []Prediction, value []byte) []Prediction {
	var d dict
	err := json.Unmarshal(value, &d)
	all = d.appendTo(all)

	// The usual list of boxes needs one pass. A dict in its place is among the reasons for an error.
	if err != nil && d.Boxes == nil {
		var outer struct {
			Boxes dict `json:"boxes"`
		}
		json.Unmarshal(value, &outer) // see dict
		all = outer.Boxes.appendTo(all)
	}

	if d.Meta != nil {
		all = d.Meta.appendTo(all)
	}
	return all
}

func (d *dict) appendTo(all []Prediction) []Prediction {
	all = d.entry.appendTo(all)

	labels := firstList(d.TextLabels, d.Data.ClassName, d.Labels, d.ClassID)
	scores := firstList(d.Scores, d.Confidence)
	for i := range max(len(d.Boxes), len(labels)) {
		e := at(d.Boxes, i)
		if e.Label == nil {
			e = entry{Label: at(labels, i), Score: at(scores, i)}
		}
		all = e.appendTo(all)
	}
	return all
}

func (e entry) appendTo(all []Prediction) []Prediction {
	p := Prediction{Label: TextOf(e.Label)}
	if p.Label == "" {
		return all
	}

	if isNumber(e.Score) {
		if score, err := strconv.ParseFloat(string(e.Score), 64); err == nil {
			p.Score, p.HasScore = score, true
		}
	}
	return append(all, p)
}

func firstList(lists ...[]json.RawMessage) []json.RawMessage {
	for _, list := range lists {
		if list != nil {
			return list
		}
	}
	return nil
}

// at returns the zero value after the end of a list.
func at[T any](list []T, i int) (element T) {
	if i < len(list) {
		return list[i]
	}
	return element
}

func isNumber(value json.RawMessage) bool {
	return len(value) > 0 && bytes.ContainsAny(value[:1], "-0123456789")
}

// TextOf returns the text of a JSON string or number, and "" for any other value.
func TextOf(value json.RawMessage) string {
	switch {
	case len(value) == 0:
		return ""
	case isNumber(value):
		return string(value)
	case value[0] == '"' && !bytes.Contains(value, []byte(`\`)) && utf8.Valid(value): // the usual case needs no parser
		return string(bytes.Trim(value, `"`))
	}

	var text string
	json.Unmarshal(value, &text) // other values leave it empty
	return text
}
