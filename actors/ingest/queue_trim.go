package ingest

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
)

const (
	// abandonAfter is how long a group may leave ingested entries unread before they are deleted.
	abandonAfter = time.Hour
	// lagNoticeAfter is how long it may do so before it is reported.
	lagNoticeAfter = time.Minute
	// pendingNoticeAt is how many unacknowledged entries get a group reported although it reads.
	pendingNoticeAt = 1000
	// trimPage bounds the entries that one script examines.
	trimPage = 256
)

//go:embed queue_trim.lua
var trimSource string

var trimScript = redis.NewScript(trimSource)

// ingestedKey names the sorted set of a stream's entries that are ingested and not yet deleted.
func ingestedKey(stream string) string { return stream + ":ingested" }

// sortableID pads both numbers of an entry's ID to 20 digits, so that IDs sort as text.
func sortableID(id string) string {
	ms, n, _ := strings.Cut(id, "-")
	return fmt.Sprintf("%020s-%020s", ms, n)
}

// streamTrimmer deletes the ingested entries of a stream once all its groups have acknowledged them.
// It is not safe for concurrent use.
type streamTrimmer struct {
	key, ownGroup string
	now           func() time.Time

	cursor   string        // the last entry examined; empty at the start of a pass
	groups   []streamGroup // without ownGroup
	ingested int           // entries that wait for those groups
	seen     time.Time     // of the previous script; zero after a failure
}

// streamGroup is another reader of the stream. queue_trim.lua supplies the exported fields.
type streamGroup struct {
	Name      string `json:"-"`
	Delivered string `json:"delivered"` // the ID of the last entry that it has read
	Pending   int    `json:"pending"`
	Holds     bool   `json:"holds"` // it has not finished all ingested entries

	// stalled is how long it has held entries without reading or acknowledging any. Redis has no
	// such time for a group without consumers. Outages do not count.
	stalled time.Duration
}

func (g *streamGroup) isAbandoned() bool { return g.stalled >= abandonAfter }

// trim goes on until a page frees nothing. The next call resumes there, so a group that
// acknowledges nothing costs one page for each call.
func (t *streamTrimmer) trim(ctx context.Context, queues Queues) error {
	for {
		deleted, err := t.trimNextPage(ctx, queues)
		if err != nil {
			t.seen = time.Time{}
			return err
		}
		if deleted == 0 || t.ingested == 0 {
			return nil
		}
	}
}

func (t *streamTrimmer) trimNextPage(ctx context.Context, queues Queues) (deleted int, _ error) {
	rdb, err := queues.Redis(ctx)
	if err != nil {
		return 0, err
	}

	args := []any{t.ownGroup, t.cursor, trimPage}
	for _, g := range t.groups {
		if g.isAbandoned() {
			args = append(args, g.Name, g.Delivered)
		}
	}
	reply, err := trimScript.Run(ctx, rdb, []string{t.key, ingestedKey(t.key)}, args...).StringSlice()
	if err != nil {
		return 0, err
	}

	var page struct {
		Cursor        string
		Deleted, Left int
	}
	if err := json.Unmarshal([]byte(reply[0]), &page); err != nil {
		return 0, err
	}

	var groups []streamGroup
	for i := 1; i+1 < len(reply); i += 2 {
		g := streamGroup{Name: reply[i]}
		if err := json.Unmarshal([]byte(reply[i+1]), &g); err != nil {
			return 0, err
		}
		groups = append(groups, g)
	}

	t.cursor, t.ingested = page.Cursor, page.Left
	t.observe(groups)
	return page.Deleted, nil
}

// observe replaces the groups, and adds the time since the previous script to those that have stalled.
func (t *streamTrimmer) observe(groups []streamGroup) {
	previous := map[string]streamGroup{}
	for _, g := range t.groups {
		previous[g.Name] = g
	}

	now := t.now()
	for i := range groups {
		g := &groups[i]
		old := previous[g.Name]
		if !old.Holds || !g.Holds || old.Delivered != g.Delivered || old.Pending != g.Pending {
			continue
		}

		g.stalled = old.stalled
		if !t.seen.IsZero() {
			g.stalled += now.Sub(t.seen)
		}
	}
	t.groups, t.seen = groups, now
}

// findings reports the groups that keep entries in the cluster, or miss them.
func (t *streamTrimmer) findings() (list []wire.Finding) {
	for _, g := range t.groups {
		subject := fmt.Sprintf("the group %q of the stream %q", g.Name, t.key)
		waiting := findings.Count(t.ingested, "ingested frame")
		f := wire.Finding{Notice: true, Remedy: "Start the program that reads as this group, or remove the group with Redis' XGROUP DESTROY."}

		switch {
		case g.isAbandoned():
			f.Notice = false
			f.What = subject + " has read nothing for an hour, so ingested entries are deleted without waiting for it"
		case g.stalled >= lagNoticeAfter:
			f.What = fmt.Sprintf("%s has read nothing for %d min, and the stream keeps %s. After an hour, they are deleted unread",
				subject, int(g.stalled.Minutes()), waiting)
		case g.Holds && g.Pending >= pendingNoticeAt:
			f.What = fmt.Sprintf("%s has not acknowledged %d entries that it has read, and the stream keeps %s", subject, g.Pending, waiting)
			f.Remedy = "Make its program send XACK, or read with NOACK. Otherwise the stream fills the cluster."
		default:
			continue
		}
		list = append(list, f)
	}
	return list
}
