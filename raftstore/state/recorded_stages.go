package state

import (
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// PutRecordedStage starts or changes the recording of a stage's results. It is of data format 5.
//
// Result: wire.RecordedStage. Errors: ErrNotFound or ErrConflict (the instance is unknown, or is
// being removed).
type PutRecordedStage struct{ wire.RecordedStage }

// DeleteRecordedStage stops the recording of a stage's results. It is of data format 5.
//
// Result: the deleted wire.RecordedStage. Errors: ErrNotFound.
type DeleteRecordedStage struct {
	Stage wire.GroupName `json:"stage"`
}

func (PutRecordedStage) Type() CommandType    { return "recorded_stage.put" }
func (DeleteRecordedStage) Type() CommandType { return "recorded_stage.delete" }

func (c PutRecordedStage) apply(t *tx) (any, error) {
	if err := t.checkRecordTarget(c.Instance); err != nil {
		return nil, wire.InField("instance", err)
	}

	t.insert(tableRecordedStages, &c.RecordedStage)
	t.touchGroup(c.Stage)
	return c.RecordedStage, nil
}

func (c DeleteRecordedStage) apply(t *tx) (any, error) {
	old, found := t.RecordedStage(c.Stage)
	if !found {
		return nil, wire.Errorf(wire.CodeNotFound, "the results of the stage %q are not being recorded", c.Stage)
	}

	t.remove(tableRecordedStages, old)
	t.touchGroup(c.Stage)
	return old, nil
}

// touchGroup gives a group's record a new index, so that its subscriptions are planned again.
func (t *tx) touchGroup(name wire.GroupName) {
	if g, exists := t.editGroup(name); exists {
		t.insertGroup(g)
	}
}

// RecordedStage returns where the results of a stage are recorded.
func (v *View) RecordedStage(stage wire.GroupName) (*wire.RecordedStage, bool) {
	return findOne[wire.RecordedStage](v, tableRecordedStages, byID, string(stage))
}

// RecordedStageOf is like RecordedStage, for the name of a stage's source, which need not be mapped.
func (v *View) RecordedStageOf(source wire.SourceID) (*wire.RecordedStage, bool) {
	stage, _, found := strings.Cut(string(source), ".")
	if !found {
		return nil, false
	}

	return v.RecordedStage(wire.GroupName(stage))
}

// RecordedStages returns the stages whose results are recorded, by name.
func (v *View) RecordedStages() []*wire.RecordedStage {
	return findAll[wire.RecordedStage](v, tableRecordedStages, byID)
}
