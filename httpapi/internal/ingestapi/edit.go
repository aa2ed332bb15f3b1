package ingestapi

import (
	"errors"
	"reflect"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/internal/control"
	"github.com/framedb/framedb/httpapi/internal/web"
	"github.com/framedb/framedb/internal/fleet/placement"
	"github.com/framedb/framedb/raftstore/state"
)

// maxEdits bounds the attempts of one edit. An attempt fails only if another change has succeeded.
const maxEdits = 32

// edit changes some ingestion settings of a source. If another change comes between, it calls
// change again with the new settings. Settings that end up empty are deleted.
func (s *Service) edit(c *gin.Context, source wire.SourceID, change func(*state.View, *wire.IngestionSpec) error) (wire.Ingestion, error) {
	for range maxEdits {
		v := s.currentView(c)
		row := copyOfSettings(v, source)
		if err := change(v, &row.IngestionSpec); err != nil {
			return row, err
		}

		row, err := s.storeEdited(c, v, row)
		if !errors.Is(err, wire.ErrPrecondition) {
			return row, err
		}
	}
	return wire.Ingestion{}, web.RetryableError(wire.CodeOverloaded, "the settings of %s keep changing; retry later", source)
}

// storeEdited stores settings if their ModifyIndex is still current.
func (s *Service) storeEdited(c *gin.Context, v *state.View, row wire.Ingestion) (wire.Ingestion, error) {
	if reflect.ValueOf(row.IngestionSpec).IsZero() {
		var err error
		if row.ModifyIndex != 0 {
			_, _, err = control.Propose[wire.Ingestion](s.cfg.Control, c, state.DeleteIngestion{Source: row.Source, ModifyIndex: &row.ModifyIndex})
		}
		return wire.Ingestion{Source: row.Source}, err
	}

	if err := web.FirstError(row.Validate(), checkTarget(v, row.Target), placement.CheckRoom(v, row.Source, &row.IngestionSpec)); err != nil {
		return wire.Ingestion{}, err
	}
	stored, _, err := control.Propose[wire.Ingestion](s.cfg.Control, c, state.PutIngestion{Source: row.Source, Spec: row.IngestionSpec, ModifyIndex: &row.ModifyIndex})
	return stored, err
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

// currentView catches up with the leader, if there is one.
func (s *Service) currentView(c *gin.Context) *state.View {
	return s.cfg.Control.ViewWith(c.Request.Context(), func(*state.View) bool { return false })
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
