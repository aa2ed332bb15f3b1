package cameraapi

import (
	"errors"
	"math"
	"reflect"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/control"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/routing/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// maxEdits bounds the attempts of one edit. An attempt fails only if another change has succeeded.
const maxEdits = 32

// editAttempt is what the store remembers of one attempt, together with the Idempotency-Key. The command cannot
// serve for that, because it depends on the settings that the first request has changed.
type editAttempt struct {
	state.PutIngestion // it has only the source
	Route              string
	Request            any
	Number             int
}

func attemptOf(c *gin.Context, source wire.SourceID, request any, number int) editAttempt {
	return editAttempt{state.PutIngestion{Source: source}, c.Request.Method + " " + c.FullPath(), request, number}
}

// edit changes some ingestion settings of a source. If another change comes between, it calls
// change again with the new settings. Settings that end up empty are deleted.
//
// request tells this edit from others of its route. A repetition changes nothing, and gets the present settings.
func (s *Service) edit(
	c *gin.Context, source wire.SourceID, request any, change func(*state.View, *wire.IngestionSpec) error,
) (wire.Ingestion, error) {
	for number := range maxEdits {
		row, err := s.tryEdit(c, attemptOf(c, source, request, number), change)
		if !errors.Is(err, wire.ErrPrecondition) {
			return row, err
		}
	}
	return wire.Ingestion{}, web.RetryableError(wire.CodeOverloaded, "the settings of %s keep changing; retry later", source)
}

// tryEdit fails with ErrPrecondition if another change has come between.
func (s *Service) tryEdit(c *gin.Context, attempt editAttempt, change func(*state.View, *wire.IngestionSpec) error) (wire.Ingestion, error) {
	if s.cfg.Control.IsRepeated(c, attempt) {
		// The store answers with the first result. If it has just forgotten that, it refuses this index.
		err := s.cfg.Control.ProposeAs(c, attempt, state.PutIngestion{Source: attempt.Source, ModifyIndex: new(uint64(math.MaxUint64))})
		return copyOfSettings(s.cfg.Control.CurrentView(c), attempt.Source), err
	}

	v := s.cfg.Control.CurrentView(c)
	row := copyOfSettings(v, attempt.Source)
	if err := change(v, &row.IngestionSpec); err != nil {
		return row, err
	}
	return s.storeEdited(c, attempt, v, row)
}

// storeEdited stores settings if their ModifyIndex is still current.
func (s *Service) storeEdited(c *gin.Context, attempt editAttempt, v *state.View, row wire.Ingestion) (wire.Ingestion, error) {
	if reflect.ValueOf(row.IngestionSpec).IsZero() {
		var err error
		if row.ModifyIndex != 0 {
			err = s.cfg.Control.ProposeAs(c, attempt, state.DeleteIngestion{Source: row.Source, ModifyIndex: &row.ModifyIndex})
		}
		return wire.Ingestion{Source: row.Source}, err
	}

	err := web.FirstError(row.Validate(), control.CheckIngestTarget(v, row.Target), placement.CheckRoom(v, row.Source, &row.IngestionSpec))
	if err != nil {
		return wire.Ingestion{}, err
	}
	if err := control.CheckRecordedGroups(v, row.Source, &row.IngestionSpec); err != nil {
		return wire.Ingestion{}, err
	}

	cmd := state.PutIngestion{Source: row.Source, Spec: row.IngestionSpec, ModifyIndex: &row.ModifyIndex}
	return control.ProposeRowAs[wire.Ingestion](s.cfg.Control, c, attempt, cmd)
}

// copyOfSettings returns a source's settings, with a camera and a recording that the caller may modify.
func copyOfSettings(v *state.View, source wire.SourceID) wire.Ingestion {
	stored, found := v.Ingestion(source)
	if !found {
		return wire.Ingestion{Source: source}
	}

	row := *stored
	if row.Camera != nil {
		row.Camera = new(*row.Camera)
	}
	if row.Record != nil {
		row.Record = new(*row.Record)
	}
	return row
}

// renameField rewrites an error about a field of wire.IngestionSpec to name the request's field.
func renameField(err error, names map[string]string) error {
	if err == nil {
		return nil
	}

	renamed := *wire.AsError(err)
	name, found := names[renamed.Field]
	if !found {
		return err
	}
	renamed.Message = name + strings.TrimPrefix(renamed.Message, renamed.Field)
	renamed.Field = name
	return &renamed
}
