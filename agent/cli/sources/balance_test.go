package sources

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
)

// An agent that gets HeaderMinIndex answers before it shows the change. The index ends with the
// process, so the next command could read the former mapping.
func TestCommandsWaitUntilTheirAgentShowsAMapping(t *testing.T) {
	const route = "/v1/sources/cam-1/mappings"
	for line, call := range map[string]string{
		"source balance": "PATCH " + route + "/node-1",
		"source reassign cam-1 cameras --node-tag node-1":      "PATCH " + route + "/node-1",
		"source map cam-1 --node-tag node-1 --cluster cameras": "POST " + route,
		"source unmap cam-1 --node-tag node-1":                 "DELETE " + route + "/node-1",
	} {
		api := newFakeAPI(t)
		api.Answer("GET /v1/balance", []wire.Move{{Source: "cam-1", NodeTag: "node-1", From: "scans", To: "cameras"}})

		var awaited atomic.Bool
		api.On(call, func(w http.ResponseWriter, r *http.Request) {
			awaited.Store(r.Header.Get(wire.HeaderMinIndex) == "")
			w.Write([]byte("{}"))
		})

		if got := (clitest.Fixture{API: api}).Run(t, strings.Fields(line)...); got.Code != command.ExitOK || !awaited.Load() {
			t.Errorf("%s: got %+v, want a change without %s", line, got, wire.HeaderMinIndex)
		}
	}
}

func TestBalanceSucceedsOnlyWithACompletePlan(t *testing.T) {
	const omission = "the balance leaves out cluster scans"
	for line, want := range map[string]struct{ code, moves int }{
		"source balance":                    {command.ExitOK, 1},
		"source balance --wait 0":           {command.ExitUnavailable, 1},
		"source balance --wait 0 --dry-run": {command.ExitUnavailable, 0},
	} {
		api := newFakeAPI(t)
		api.Answer("PATCH /v1/sources/cam-1/mappings/node-1", clitest.Mapping("node-1"))

		var hasReturned atomic.Bool
		api.On("GET /v1/balance", func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Query().Has("complete") && !hasReturned.Swap(true) {
				clitest.Failure(wire.Errorf(wire.CodeConflict, omission))(w, r)
				return
			}
			w.Write([]byte(`[{"source_id":"cam-1","node_tag":"node-1","from":"old","to":"cameras"}]`))
		})

		got := clitest.Fixture{API: api}.Run(t, strings.Fields(line)...)
		moves := len(api.CallsWith("PATCH"))
		if got.Code != want.code || moves != want.moves || !strings.Contains(got.Stderr, omission) {
			t.Errorf("%s: got %+v and %d moves, want %+v and the omission", line, got, moves, want)
		}
	}
}
