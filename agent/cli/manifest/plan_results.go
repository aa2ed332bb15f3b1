package manifest

import (
	"cmp"
	"context"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// planRecordedStages plans no risks: a change applies only to the results that are stored later.
func (p *planner) planRecordedStages() {
	live := indexBy(p.live.recordedStages, func(r wire.RecordedStage) wire.GroupName { return r.Stage })
	for i, r := range p.file.RecordedStages {
		e := entry{entryID{KindRecording, string(r.Stage)}, "recorded_stages", i}
		if !p.check(e, r.Validate(), p.declare(e)) {
			continue
		}
		if !p.canRecordInto(r.Instance) {
			p.check(e, invalid("instance", "%q would not exist: add it to storage", r.Instance))
		}

		r.Keep = cmp.Or(r.Keep, wire.DefaultResultsKeep)
		start := func(ctx context.Context, c *client.Client) error { return errorOf(c.StartStageRecording(ctx, r)) }
		if old, exists := live[r.Stage]; exists {
			p.update(e, changedValues(old, r), nil, start)
		} else {
			p.create(e, nil, start)
		}
	}
}
