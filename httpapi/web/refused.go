package web

import (
	"reflect"
	"strings"

	"github.com/gin-gonic/gin"

	"github.com/framedb/framedb/client/wire"
)

// Refused holds the unknown fields that a lenient route refuses instead of ignoring them. The zero value has none.
type Refused struct {
	route string // takes those fields
	names map[string]bool
}

// FieldsOf returns the fields of a route's body, in snake case and in camel case.
func FieldsOf[Body any](route string) Refused {
	r := Refused{route: route, names: map[string]bool{}}
	for name := range shapeOf(reflect.TypeFor[Body]()).fields {
		r.names[withoutCase(name)] = true
	}
	return r
}

func withoutCase(name string) string { return strings.ToLower(strings.ReplaceAll(name, "_", "")) }

func (r Refused) check(name string) error {
	if !r.names[withoutCase(name)] {
		return nil
	}
	return wire.InField(name, wire.Errorf(wire.CodeUnknownField, "would have no effect here: leave it out, or use %s", r.route))
}

// Refusing returns a decoder that refuses these fields, unless it knows them or they are null.
func (d decoder) Refusing(r Refused) decoder {
	d.refused = r
	return d
}

// LenientExcept is like Lenient, but refuses some unknown fields.
func LenientExcept[In any](r Refused, f func(*gin.Context, *In) (Reply, error), need ...string) Handler {
	return withBody(NewDecoder[In](false, need).Refusing(r), nil, f)
}
