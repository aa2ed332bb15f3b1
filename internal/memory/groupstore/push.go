package groupstore

import (
	"context"
	_ "embed"
	"strconv"
	"strings"

	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed push.lua
var pushScript string

const (
	fnAwait  redismaster.Function = "group_await"
	fnRevoke redismaster.Function = "group_revoke"
)

// AnnouncedChannel is the pub/sub channel that names each frame which its writer has announced,
// directly after the keyspace notifications of that write.
const AnnouncedChannel = "framedb:announced"

// Credit numbers a session's permission to deliver one frame without being asked; see
// [Demand]. A session must not use a number twice. Zero means no credit.
type Credit uint64

func (c Credit) text() string { return strconv.FormatUint(uint64(c), 10) }

// PushChannel returns the pub/sub channel for the frames that are delivered against the session's
// credits. No credit is spent while the channel has no subscriber.
func (c Consumer) PushChannel() string { return "framedb:push:" + c.Session }

// ParsePush parses a message on a [Consumer.PushChannel]. After an error, withdraw the credit.
func ParsePush(message string) (Credit, Delivery, error) {
	number, rest, _ := strings.Cut(message, " ")
	reports, entry, _ := strings.Cut(rest, " ")
	restarted, before, _ := strings.Cut(reports, ",")
	credit, err := strconv.ParseUint(number, 10, 64)
	if err != nil {
		return 0, Delivery{}, unreadable(message)
	}
	d, err := ParseEntry(entry)
	d.Restarted = restarted == "1"
	d.DroppedBefore, _ = strconv.ParseInt(before, 10, 64) // 0 if there is none
	return Credit(credit), d, err
}

// RevokeCredit withdraws whichever credit the session has. A frame that was delivered against
// the given one goes back to the group as unused. It is idempotent.
func (st Store) RevokeCredit(ctx context.Context, m Consumer, credit Credit) error {
	_, err := st.number(ctx, fnRevoke, []string{string(m.Group), m.ID, m.Session, credit.text()})
	return err
}
