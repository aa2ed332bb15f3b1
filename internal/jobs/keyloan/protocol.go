// Package keyloan lets a program lend its AWS credentials to the personal agent, for one URL and as long as one
// connection lasts. See DESIGN.md.
package keyloan

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"io"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/persistent/awschain"
)

// The route of a loan, and the value of its header Upgrade.
const (
	Path     = "/v1/origins/loan"
	Protocol = "framedb-key-loan"
)

// offer is the program's first line.
type offer struct {
	Caller    caller.ID       `json:"caller"`
	URL       string          `json:"url"`
	Server    awschain.Server `json:"server"`
	Anonymous bool            `json:"anonymous,omitempty"`
}

// request is a line of the agent. One field is set.
type request struct {
	NeedsKeys  bool        `json:"needs_keys,omitempty"`
	IsAccepted bool        `json:"accepted,omitempty"`
	Refusal    *wire.Error `json:"refusal,omitempty"`
}

// reply is the program's line for each NeedsKeys.
type reply struct {
	Keys    awschain.Keys `json:"keys,omitzero"`
	Failure *wire.Error   `json:"failure,omitempty"`
}

// errMalformed takes the place of the decoder's error, which may quote a secret.
var errMalformed = errors.New("a line is not the expected JSON")

// receive takes lines of up to 64 KiB, the scanner's limit.
func receive[T any](lines *bufio.Scanner) (message T, err error) {
	if !lines.Scan() {
		return message, cmp.Or(lines.Err(), io.EOF)
	}
	if json.Unmarshal(lines.Bytes(), &message) != nil {
		return message, errMalformed
	}
	return message, nil
}

func send(w io.Writer, message any) error { return json.NewEncoder(w).Encode(message) }
