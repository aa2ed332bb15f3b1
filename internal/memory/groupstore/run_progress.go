package groupstore

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// runAnswer is the result of group_run.
type runAnswer struct {
	RunReport
	// Version changes with the unfinished frames. It is set if the update asks for progress.
	Version string `json:"version"`
	// Places lists where those frames may lie, unless there are none.
	Places []place `json:"places"`
}

// place is a key that has entries of a run's leg: a queue, or the hash of a consumer, which may have others too.
type place struct {
	Source  wire.SourceID `json:"source"`
	Key     string        `json:"key"`
	IsQueue bool          `json:"queue"`
}

// Progress remembers the unfinished frames of a run on one cluster, so that they are listed again only
// after they have changed. The zero value knows none.
type Progress struct {
	version    string
	unfinished map[string]bool
}

// UpdateRunAfter creates or updates the run of a source, and counts as its writer's heartbeat. It returns
// an ErrConflict if the source has another run. It takes the result of an earlier call, or a zero Progress. The caller must not
// modify RunReport.Unfinished.
func (st Store) UpdateRunAfter(ctx context.Context, source wire.SourceID, u RunUpdate, known Progress) (RunReport, Progress, error) {
	text, _ := json.Marshal(u) // cannot fail
	args := []string{string(source), string(text)}

	reply, err := st.call(ctx, fnRun, args)
	if err != nil {
		return RunReport{}, known, err
	}

	answer, err := parseRunAnswer(reply)
	for err == nil && answer.Version != "" && answer.Version != known.version {
		if len(answer.Places) == 0 {
			known = Progress{answer.Version, map[string]bool{}}
			break
		}

		// A consumer that has joined since the last answer may hold frames elsewhere.
		asked := answer.Places
		var unfinished map[string]bool
		answer, unfinished, err = st.listUnfinished(ctx, source, args, asked)
		if err == nil && answer.liesIn(asked) {
			known = Progress{answer.Version, unfinished}
		}
	}

	if answer.Version != "" {
		answer.Unfinished = known.unfinished
	}
	return answer.RunReport, known, err
}

func parseRunAnswer(reply any) (answer runAnswer, err error) {
	text, _ := reply.(string)
	if json.Unmarshal([]byte(text), &answer) != nil {
		return runAnswer{}, resp.ErrProtocol
	}
	return answer, nil
}

func (a *runAnswer) liesIn(places []place) bool {
	return !slices.ContainsFunc(a.Places, func(p place) bool { return !slices.Contains(places, p) })
}

// listUnfinished repeats an update and reads the places, in one transaction. Lua would take much longer
// for a large window. The frames get their names on the run's own source.
func (st Store) listUnfinished(ctx context.Context, source wire.SourceID, args []string, places []place) (runAnswer, map[string]bool, error) {
	var results []any
	err := st.master.DoTracked(ctx, true, func(cn *redismaster.Conn) error {
		_, err := Library.Invoke(cn, fnRun, func(command, target string) (_ any, err error) {
			results, err = callAndRead(cn, append([]string{command, target, "0"}, args...), places)
			return nil, err
		})
		if code := resp.CodeOf(err); code == "OOM" || code == "EXECABORT" {
			return nil // without results
		}
		return err
	})
	if err == nil && results == nil {
		results, err = st.callAndReadInLua(ctx, args, places)
	}
	if err != nil {
		return runAnswer{}, nil, err
	}

	unfinished := map[string]bool{}
	for i, p := range places {
		for _, entry := range redismaster.Strings(results[i+1]) {
			fields := strings.SplitN(entry, " ", 6)
			if len(fields) < 6 {
				continue
			}
			if rest, isOfLeg := strings.CutPrefix(fields[4], string(p.Source)+"?"); isOfLeg {
				unfinished[string(source)+"?"+rest] = true
			}
		}
	}

	answer, err := parseRunAnswer(results[0])
	return answer, unfinished, err
}

// callAndRead returns the result of a call, followed by the entries of each place.
func callAndRead(cn *redismaster.Conn, call []string, places []place) ([]any, error) {
	cn.Command("MULTI")
	cn.Command(call...)
	for _, p := range places {
		if p.IsQueue {
			cn.Command("LRANGE", p.Key, "0", "-1")
		} else {
			cn.Command("HVALS", p.Key)
		}
	}
	cn.Command("EXEC")

	replies, err := cn.Replies(len(places) + 3)
	if err != nil {
		return nil, err
	}

	results, _ := replies[len(replies)-1].([]any)
	if len(results) != len(places)+1 {
		return nil, resp.ErrProtocol
	}
	for _, result := range results {
		if refusal, failed := result.(resp.Error); failed {
			return nil, refusal
		}
	}
	return results, nil
}

// callAndReadInLua is callAndRead for a full Redis, which refuses transactions.
func (st Store) callAndReadInLua(ctx context.Context, args []string, places []place) ([]any, error) {
	args = slices.Clone(args)
	for _, p := range places {
		if p.IsQueue {
			args = append(args, "LRANGE", p.Key)
		} else {
			args = append(args, "HVALS", p.Key)
		}
	}

	reply, err := st.call(ctx, fnRunListed, args)
	results, _ := reply.([]any)
	if err == nil && len(results) != len(places)+1 {
		err = resp.ErrProtocol
	}
	return results, err
}
