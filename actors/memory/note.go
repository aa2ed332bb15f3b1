package memory

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"strings"

	"github.com/framedb/framedb/actors/memory/fullcopy"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/resp"
)

// noteUser is a disabled ACL user, whose key pattern holds a member's fullcopy.Note. Unlike a key, a user
// can be set on a replica, is not replicated, and is gone after a restart. The note is JSON in base64,
// because CONFIG REWRITE does not escape quotes in a pattern.
const noteUser = "framedb-note"

// setNote replaces a member's note.
type setNote struct {
	member wire.FrameDBID
	redis  wire.Endpoint
	note   fullcopy.Note
}

func (a setNote) String() string { return fmt.Sprintf("give up the data of %s", a.member) }

func (c *Conns) setNote(ctx context.Context, a setNote) error {
	text, err := json.Marshal(a.note)
	if err != nil {
		return err
	}
	return normalizeError(c.At(a.redis).Do(ctx, "ACL", "SETUSER", noteUser, "reset", "~"+base64.RawURLEncoding.EncodeToString(text)).Err())
}

// parseNote reads the reply to ACL GETUSER. A missing or damaged note is zero, which proves nothing.
func parseNote(user any) fullcopy.Note {
	var note fullcopy.Note
	text, err := base64.RawURLEncoding.DecodeString(strings.TrimPrefix(resp.Map(user)["keys"], "~"))
	if err != nil || json.Unmarshal(text, &note) != nil {
		return fullcopy.Note{}
	}
	return note
}
