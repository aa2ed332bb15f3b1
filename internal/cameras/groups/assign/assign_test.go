package assign

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
)

func TestSourceAssignmentIsBalancedAndStable(t *testing.T) {
	t.Parallel()
	state := groupstore.GroupState{Consumers: map[string]json.RawMessage{}}
	for i := range 8 {
		state.Sources = append(state.Sources, groupstore.GroupSource{Source: wire.SourceID(fmt.Sprintf("cam-%d", i))})
	}
	apply := func() (moved int) {
		changed := assign(state)
		for i, s := range state.Sources {
			if owner, ok := changed[s.Source]; ok {
				if s.Owner != "" {
					moved++
				}
				state.Sources[i].Owner = owner
			}
		}
		return moved
	}
	count := func() map[string]int {
		has := map[string]int{}
		for _, s := range state.Sources {
			has[s.Owner]++
		}
		return has
	}
	for _, step := range []struct {
		join, leave, requests string
		moved                 int
		want                  string
	}{
		{join: "A", requests: "cam-*", want: "map[A:8]"},
		{join: "B", requests: "cam-*", moved: 4, want: "map[A:4 B:4]"},
		{join: "C", requests: "cam-*", moved: 2, want: "map[A:3 B:3 C:2]"},
		{leave: "B", want: "map[A:4 C:4]"},
		{leave: "C", want: "map[A:8]"},
		{leave: "A", join: "D", requests: "cam-[0-1]", want: "map[:6 D:2]"},
		{join: "E", requests: "cam-*", want: "map[D:2 E:6]"},
	} {
		if step.leave != "" {
			delete(state.Consumers, step.leave)
			for i := range state.Sources {
				if state.Sources[i].Owner == step.leave {
					state.Sources[i].Owner = ""
				}
			}
		}
		if step.join != "" {
			state.Consumers[step.join] = json.RawMessage(`{"sources":["` + step.requests + `"]}`)
		}
		if moved := apply(); moved != step.moved || fmt.Sprint(count()) != step.want {
			t.Errorf("%+v: %d moved, %v", step, moved, count())
		}
	}
}
