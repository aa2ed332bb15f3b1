package groupstore

import (
	"context"
	_ "embed"
	"encoding/json"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed results.lua
var resultsScript string

const fnTrimResults redismaster.Function = "group_trim_results"

// The log of results takes at most maxResultBytes, and at most one part in resultShare of a
// cluster's memory.
const (
	maxResultBytes = 64 << 20
	resultShare    = 8
)

// ResultsSetting returns the value of [Subscription.Results] for a stage's source, on a cluster
// whose memory is limited to maxMemory, or not at all with 0.
func ResultsSetting(source wire.SourceID, to *wire.RecordedStage, maxMemory int64) string {
	limit := int64(maxResultBytes)
	if maxMemory > 0 {
		limit = min(limit, maxMemory/resultShare)
	}

	return fmt.Sprintf("%d %s %s %d", limit, source, to.Instance, to.Keep)
}

// Finished is a frame that a recorded stage has acknowledged or forwarded.
type Finished struct {
	// Source is the stage's source, and Record its setting at that time.
	Source wire.SourceID
	Record wire.IngestRecord
	Time   time.Time
	// Meta is empty unless the frame was forwarded.
	Meta json.RawMessage
	// Overflowed says that earlier frames of the source found the log full. Restarted says that an
	// unknown number of frames is missing before this one.
	Overflowed, Restarted bool
}

// DrainResults passes up to n of the oldest entries of the log to save, and removes them if that
// succeeds. It reports whether more may wait. After an error, entries may be passed again.
func (st Store) DrainResults(ctx context.Context, n int, save func([]Finished) error) (more bool, err error) {
	reply, err := st.master.Read(ctx, "LRANGE", "framedb:results", "0", strconv.Itoa(n-1))
	entries := redismaster.Strings(reply)
	if err != nil || len(entries) == 0 {
		return false, err
	}

	var list []Finished
	bytes := 0
	for _, entry := range entries {
		bytes += len(entry)
		if f, ok := parseFinished(entry); ok {
			list = append(list, f)
		}
	}
	if err := save(list); err != nil {
		return false, err
	}

	_, err = st.number(ctx, fnTrimResults, []string{strconv.Itoa(len(entries)), strconv.Itoa(bytes), entries[len(entries)-1]})
	return len(entries) == n, err
}

// parseFinished reports false for text that results.lua has not written.
func parseFinished(entry string) (Finished, bool) {
	words := strings.SplitN(entry, " ", 7)
	if len(words) != 7 {
		return Finished{}, false
	}

	keep, keepErr := strconv.ParseInt(words[3], 10, 64)
	at, timeErr := strconv.ParseInt(words[4], 10, 64)
	f := Finished{
		Source:     wire.SourceID(words[1]),
		Record:     wire.IngestRecord{Instance: wire.FrameDBID(words[2]), Keep: keep},
		Time:       time.UnixMilli(at),
		Overflowed: words[5] == "full",
		Restarted:  words[5] == "restart",
		Meta:       json.RawMessage(words[6]),
	}

	fields := Announcement{Time: f.Time, Meta: f.Meta}
	return f, keepErr == nil && timeErr == nil && f.Source.Validate() == nil && fields.Check() == nil
}
