package compat

import (
	"errors"
	"fmt"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
)

// envelope is the first FrameDB's format of a successful response.
type envelope struct {
	Success bool `json:"success"`
	Result  any  `json:"result"`
	// Data repeats a Result that is a list, and Port repeats an instance's port. Clients of
	// /framedb expect these fields at the top level.
	Data any `json:"data,omitempty"`
	Port int `json:"port,omitempty"`
	// Warnings name the fields of the request that had no effect.
	Warnings []string `json:"warnings,omitempty"`
}

// wrap puts an answer into its envelope.
func wrap(c *gin.Context, body any) envelope {
	e := envelope{Success: true, Result: body, Warnings: ignoredFieldWarnings(c)}
	if strings.HasPrefix(c.FullPath(), web.FramedbPrefix) {
		switch body := body.(type) {
		case []memoryInfo, []storageInfo:
			e.Data = body
		case memoryInfo:
			e.Port = body.Port
		case storageInfo:
			e.Port = body.port()
		}
	}
	return e
}

func ignoredFieldWarnings(c *gin.Context) (warnings []string) {
	for _, field := range web.IgnoredFields(c) {
		warnings = append(warnings, fmt.Sprintf("the field %q is unknown here, and has no effect", field))
	}
	return warnings
}

// fieldSpelling maps field names in the store's errors to the first FrameDB's spelling.
var fieldSpelling = map[string]string{
	"name":      "clusterName",
	"node_tag":  "nodeTag",
	"source_id": "sourceId",
	"cluster":   "framedb",
	"label":     "framedbName",
}

// Dialect gives a route the first FrameDB's conventions: a result is wrapped in an envelope,
// and an error uses that version's field names.
func Dialect(r web.Route) web.Route {
	handle := r.Handle
	r.Compat = true
	r.Handle = func(c *gin.Context) (web.Reply, error) {
		rep, err := handle(c)
		if e, coded := errors.AsType[*wire.Error](err); coded && e.Code != wire.CodeUnknownField { // the caller has spelled that field
			return web.Reply{}, web.Respell(err, fieldSpelling)
		}
		rep.Body = wrap(c, rep.Body)
		return rep, err
	}
	return r
}
