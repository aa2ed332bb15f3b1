package groupstore

import (
	"context"
	_ "embed"
	"encoding/json"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
)

//go:embed run.lua
var runScript string

//go:embed run_end.lua
var runEndScript string

//go:embed run_pace.lua
var runPaceScript string

//go:embed job.lua
var jobScript string

//go:embed awaited.lua
var awaitedScript string

const (
	fnRun        redismaster.Function = "group_run"
	fnRunListed  redismaster.Function = "group_run_listed"
	fnTendRuns   redismaster.Function = "group_tend_runs"
	fnWitness    redismaster.Function = "group_witness"
	fnPass       redismaster.Function = "group_pass"
	fnSilence    redismaster.Function = "group_silence"
	fnRunBacklog redismaster.Function = "group_run_backlog"
)

// RunUpdate holds the arguments of [Store.UpdateRunAfter]. It may be applied repeatedly.
type RunUpdate struct {
	ID string `json:"id"`
	// Agent passes the update on. If it is set, the writer's silence counts once that agent has called
	// ReportSilence, or else after 70 s.
	Agent wire.NodeName `json:"agent,omitempty"`
	// Resumed means that the run must exist. If it does not, the report says that it failed.
	Resumed bool `json:"resumed"`
	// Begin starts a run that was waiting. From then on the groups in Await lose no frame.
	Begin bool             `json:"begin"`
	Await []wire.GroupName `json:"await,omitempty"`
	// Stages lists the stages behind the source, each after its parent. The run gains those that it lacks.
	Stages []RunStage `json:"stages,omitempty"`
	// Frames, Close, Abort and Error are as in wire.UpdateRun, where Close is End.
	Frames int64  `json:"frames"`
	Close  bool   `json:"close"`
	Abort  bool   `json:"abort"`
	Error  string `json:"error,omitempty"`
	// Progress asks for RunReport.Unfinished, GivenUp and Missed.
	Progress bool `json:"progress,omitempty"`
	// These are as in wire.UpdateRun. The first three count only in the update that creates the run.
	Job          string   `json:"job,omitempty"`
	Unordered    bool     `json:"unordered,omitempty"`
	NameFailures bool     `json:"name_failures,omitempty"`
	Window       int      `json:"window,omitempty"`
	Noted        []string `json:"noted,omitempty"`
	// Skips lists the sources of the run that stages skip. The run fails if it awaits such a stage, and
	// one of its consumers names the source.
	Skips []RunSkip `json:"skips,omitempty"`
}

// RunSkip is a source that a stage skips.
type RunSkip struct {
	Stage  wire.GroupName `json:"stage"`
	Source wire.SourceID  `json:"source"`
	Reason string         `json:"reason"`
}

// RunStage is a stage's source in a [RunUpdate].
type RunStage struct {
	Source wire.SourceID    `json:"source"`
	Parent wire.SourceID    `json:"parent"`
	Stage  wire.GroupName   `json:"stage"`
	Await  []wire.GroupName `json:"await,omitempty"` // counts only when the run begins
}

// RunReport is the state of a run on one cluster.
type RunReport struct {
	Begun bool `json:"begun"`
	Over  bool `json:"over"`
	// Failed means that the run is over, and that Error concerns all groups.
	Failed bool   `json:"failed"`
	Error  string `json:"error"`
	// Groups has the awaited groups. Before the run begins, it has all groups of the source.
	Groups map[wire.GroupName]RunGroup `json:"groups"`
	// Before the run begins, Stages has the groups of the stages' sources, and ChainAge the milliseconds
	// since it last saw their number change.
	Stages   map[wire.SourceID]map[wire.GroupName]RunGroup `json:"stages"`
	ChainAge int64                                         `json:"chain_age"`
	// Announced counts the frames that the source has got since the run began.
	Announced int64 `json:"announced"`
	// Backlog counts the frames that the awaited groups have not acknowledged.
	Backlog int64 `json:"backlog"`
	// Window is how many such frames the run may have.
	Window int `json:"window"`
	// Share is how many bytes the writer may have stored in them, or 0 for no limit.
	Share int64 `json:"share"`
	// Unfinished and Missed are as in wire.RunProgress.
	Unfinished map[string]bool `json:"unfinished"`
	Missed     bool            `json:"missed"`
	// GivenUp is wire.RunProgress.Failed.
	GivenUp []wire.FailedFrame `json:"given_up"`
}

// RunGroup is a group in a [RunReport].
type RunGroup struct {
	Consumed       bool  `json:"consumed"`  // a consumer reads the source
	Permanent      bool  `json:"permanent"` // set only before the run begins
	Unacknowledged int64 `json:"unacknowledged"`
	// Interrupted means that the job's last run has awaited the group, and has failed. It is set like Permanent.
	Interrupted bool `json:"interrupted"`
}

// HasRun reports whether a source has a run that is not over.
func (st Store) HasRun(ctx context.Context, source wire.SourceID) (bool, error) {
	reply, err := st.master.Read(ctx, "HEXISTS", "framedb:runs", string(source))
	return reply == int64(1), err
}

// RunBacklog returns RunReport.Backlog. running is false if the source has no run.
func (st Store) RunBacklog(ctx context.Context, source wire.SourceID) (backlog int64, running bool, err error) {
	n, err := st.number(ctx, fnRunBacklog, []string{string(source)})
	return int64(max(n, 0)), n >= 0 && err == nil, err
}

// ReportSilence notes that an agent has listened in vain for the writers that used it last: those
// of the given sources, or of all if none is given.
func (st Store) ReportSilence(ctx context.Context, agent wire.NodeName, sources ...wire.SourceID) error {
	_, err := st.call(ctx, fnSilence, withSources([]string{string(agent)}, sources))
	return err
}

// TendRuns ends the runs whose groups have finished or are gone. With expire, it also fails
// those whose writers have been silent for ten seconds.
func (st Store) TendRuns(ctx context.Context, expire bool) error {
	_, err := st.number(ctx, fnTendRuns, []string{redismaster.Bool(expire)})
	return err
}

// RunPhase is the progress of a run as a consumer sees it.
type RunPhase string

// The phases of a run, in order.
const (
	RunRunning  RunPhase = "running"
	RunDraining RunPhase = "draining" // the run is over, but the group still has frames of it
	RunEnded    RunPhase = "ended"
)

// WitnessedRun is a run whose end a consumer gets.
type WitnessedRun struct {
	wire.RunEnd
	Phase RunPhase
	// Origin is the source that the run writes to.
	Origin wire.SourceID
	// Passed is set after PassEnd.
	Passed bool
}

// WitnessRuns returns a consumer's runs of the given origins, or of all if none is given, the earlier
// ones of a source first. The caller must ignore the copies of sources that the consumer does not read.
func (st Store) WitnessRuns(ctx context.Context, m Consumer, origins ...wire.SourceID) ([]WitnessedRun, error) {
	reply, err := st.call(ctx, fnWitness, withSources([]string{string(m.Group), m.ID}, origins))
	rows, _ := reply.([]any)
	var runs []WitnessedRun
	for _, row := range rows {
		if f := redismaster.Strings(row); len(f) == 6 {
			runs = append(runs, WitnessedRun{wire.RunEnd{Source: wire.SourceID(f[1]), Run: f[2], Error: f[4]}, RunPhase(f[3]), wire.SourceID(f[0]), f[5] == "1"})
		}
	}
	return runs, err
}

// PassEnd lets a consumer have the frames that stand behind an end.
func (st Store) PassEnd(ctx context.Context, m Consumer, end wire.RunEnd) error {
	_, err := st.call(ctx, fnPass, []string{m.ID, string(end.Source), end.Run})
	return err
}

// RunChannel returns the pub/sub channel that names each origin whose run has begun, or has
// ended for the consumer's group. No message tells the end of RunDraining.
func (c Consumer) RunChannel() string { return "framedb:run:" + string(c.Group) }

// RunEnds holds, for each source that has had a run, when the last one's frames ended.
type RunEnds map[wire.SourceID]time.Time

// Ended reports whether a run's end has followed the source's newest frame, which was announced
// at the given time.
func (e RunEnds) Ended(source wire.SourceID, newest time.Time) bool {
	last, found := e[source]
	return found && !newest.After(last)
}

// RunEnds returns the ends of the runs that are over.
func (st Store) RunEnds(ctx context.Context) (RunEnds, error) {
	reply, err := st.master.Read(ctx, "HGETALL", "framedb:runs:over")
	ends := RunEnds{}
	for source, text := range pairsOf(redismaster.Strings(reply)) {
		var run struct {
			Last   Mark
			Stages []struct {
				Source wire.SourceID
				Last   Mark
			}
		}
		if json.Unmarshal([]byte(text), &run) != nil {
			continue
		}
		ends[wire.SourceID(source)] = run.Last.Announced()
		for _, stage := range run.Stages {
			ends[stage.Source] = stage.Last.Announced()
		}
	}
	return ends, err
}

// SourcesWithRuns returns the sources for which HasRun is true.
func (st Store) SourcesWithRuns(ctx context.Context) (map[wire.SourceID]bool, error) {
	reply, err := st.master.Read(ctx, "HKEYS", "framedb:runs")
	running := map[wire.SourceID]bool{}
	for _, source := range redismaster.Strings(reply) {
		running[wire.SourceID(source)] = true
	}
	return running, err
}
