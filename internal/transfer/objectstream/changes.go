package objectstream

import (
	"errors"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// Moves is the request of a move.
type Moves struct {
	// Into is the instance of the new keys. It is empty for that of the request.
	Into  wire.FrameDBID `json:"into,omitempty"`
	Moves []Move         `json:"moves"`
}

// Move names an object and its new key.
type Move struct {
	Key    objects.Key `json:"key"`
	NewKey objects.Key `json:"new_key"`
}

// Results is the answer to a delete or a move. It has the keys in the order of the request.
type Results struct {
	Results []Result `json:"results"`
}

// Result says what has become of one key.
type Result struct {
	Key objects.Key `json:"key"`
	// Copy is the object that a move has stored, also if the original has stayed. Its times may be missing.
	Copy  *objects.Info `json:"copy,omitempty"`
	Error *wire.Error   `json:"error,omitempty"`
}

// Err returns Error as an error, or nil.
func (r Result) Err() error {
	if r.Error == nil {
		return nil
	}
	return r.Error
}

// IsMissing reports whether an error says that the instance exists, and has no object under the key.
func IsMissing(err error) bool { return errors.Is(err, wire.ErrNotFound) && IsAboutOneObject(err) }
