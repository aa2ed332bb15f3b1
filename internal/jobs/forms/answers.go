package forms

import (
	"encoding/json"
	"errors"
	"fmt"
)

// Answers is the content type of a result with rows=True. It has a line for each row of its input.
const Answers = "application/vnd.framedb.answers+jsonl"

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

// FromAnswer returns the row's number and the value in a line of Answers, which must be valid JSON. Arrays are as
// FromNPY gives them, and bytes as FromBytes does.
func FromAnswer(line []byte) (number, value json.RawMessage, err error) {
	var answer struct {
		Row, Value    json.RawMessage
		Arrays, Bytes []placed
	}
	if json.Unmarshal(line, &answer) != nil || answer.Row == nil || answer.Value == nil {
		return nil, nil, errors.New("a line is not the answer for a row")
	}

	var parts []part
	for _, array := range answer.Arrays {
		list, err := FromNPY(array.data)
		if err != nil {
			return nil, nil, err
		}
		parts = append(parts, part{array.place, list})
	}
	for _, blob := range answer.Bytes {
		parts = append(parts, part{blob.place, FromBytes(blob.data)})
	}

	value, err = insert(answer.Value, parts)
	return answer.Row, value, err
}
