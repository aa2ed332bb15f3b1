package forms

import (
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
)

// Answers is the content type of a result with rows=True. It has a line for each row of its input.
const Answers = "application/vnd.framedb.answers+jsonl"

// Parts is like Answers, after a generator has split rows. A line may name a part, and may have several values.
const Parts = "application/vnd.framedb.parts+jsonl"

// Answer is one value for a row. Part is nil unless a generator has split that row.
type Answer struct{ Row, Part, Value json.RawMessage }

var errNotAnswer = errors.New("a line is not the answer for a row")

// placed is an array or bytes of an answer: a list of its place and its Base64.
type placed struct {
	place []string
	data  []byte
}

func (p *placed) UnmarshalJSON(text []byte) error {
	var steps []any
	if err := json.Unmarshal(text, &[]any{&steps, &p.data}); err != nil {
		return err
	}

	for _, step := range steps[:min(len(steps), maxDepth)] {
		if index, isIndex := step.(float64); isIndex {
			step = int64(index)
		}
		p.place = append(p.place, fmt.Sprint(step))
	}
	return nil
}

// FromAnswers returns the answers in a line of Answers or Parts, which must be valid JSON. Arrays are as FromNPY gives
// them, and bytes as FromBytes does.
func FromAnswers(line []byte) ([]Answer, error) {
	var fields struct {
		splitValue
		Row     json.RawMessage
		Part    *int64
		Yielded bool
	}
	if json.Unmarshal(line, &fields) != nil || fields.Row == nil {
		return nil, errNotAnswer
	}

	var values []splitValue
	if !fields.Yielded {
		values = []splitValue{fields.splitValue}
	} else if json.Unmarshal(fields.Value, &values) != nil {
		return nil, errNotAnswer
	} else if fields.Part == nil {
		fields.Part = new(int64)
	}

	answers := make([]Answer, len(values))
	for i, split := range values {
		value, err := split.join()
		if err != nil {
			return nil, err
		}

		answers[i] = Answer{Row: fields.Row, Value: value}
		if fields.Part != nil {
			answers[i].Part = strconv.AppendInt(nil, *fields.Part+int64(i), 10)
		}
	}
	return answers, nil
}

// splitValue is a value that has null in place of its arrays and bytes.
type splitValue struct {
	Value         json.RawMessage
	Arrays, Bytes []placed
}

func (v splitValue) join() (json.RawMessage, error) {
	if v.Value == nil {
		return nil, errNotAnswer
	}

	var parts []part
	for _, array := range v.Arrays {
		list, err := FromNPY(array.data)
		if err != nil {
			return nil, err
		}
		parts = append(parts, part{array.place, list})
	}
	for _, blob := range v.Bytes {
		parts = append(parts, part{blob.place, FromBytes(blob.data)})
	}
	return insert(v.Value, parts)
}
