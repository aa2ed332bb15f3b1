package web

import (
	"errors"
	"fmt"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// Envelope is the first FrameDB's format of a successful response.
type Envelope struct {
	Success bool `json:"success"`
	Result  any  `json:"result"`
	// Data repeats a Result that is a list, and Port repeats an instance's port. Clients of
	// /framedb expect these fields at the top level.
	Data any `json:"data,omitempty"`
	Port int `json:"port,omitempty"`
	// Warnings name the fields of the request that had no effect.
	Warnings []string `json:"warnings,omitempty"`
}

func ignoredFieldWarnings(c *gin.Context) (warnings []string) {
	for _, field := range IgnoredFields(c) {
		warnings = append(warnings, fmt.Sprintf("the field %q is unknown here, and has no effect", field))
	}
	return warnings
}

// InDialect gives the field of one of the store's errors the first FrameDB's spelling.
func InDialect(err error) *wire.Error { return Respell(err, fieldSpelling) }

var fieldSpelling = map[string]string{
	"name":      "clusterName",
	"node_tag":  "nodeTag",
	"source_id": "sourceId",
	"cluster":   "framedb",
	"label":     "framedbName",
}

// Dialect gives a route the first FrameDB's conventions: a result is wrapped in an envelope,
// and an error uses that version's field names.
func Dialect(r Route) Route {
	handle := r.Handle
	r.Compat = true
	r.Handle = func(c *gin.Context) (Reply, error) {
		rep, err := handle(c)
		if e, coded := errors.AsType[*wire.Error](err); coded && e.Code != wire.CodeUnknownField { // the caller has spelled that field
			return Reply{}, InDialect(err)
		}
		rep.Body = &Envelope{Success: true, Result: rep.Body, Warnings: ignoredFieldWarnings(c)}
		return rep, err
	}
	return r
}
