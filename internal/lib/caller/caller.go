// Package caller says on behalf of which program the personal agent reads S3. See ../keyloan/DESIGN.md.
package caller

import (
	"context"
	"net/http"
)

// Header has the ID in each request of a program.
const Header = "Framedb-Caller"

// ID is a random text that a program gives to its loan and its requests. It is no secret: all programs are one user's.
type ID string

// Viewer is the web UI, which has no credentials and may use those of any program.
const Viewer ID = "viewer"

type key struct{}

// With returns a context for the work of one program.
func With(ctx context.Context, id ID) context.Context { return context.WithValue(ctx, key{}, id) }

// WithGroup returns a context for work that programs share. members returns the present ones, and may take locks.
func WithGroup(ctx context.Context, members func() []ID) context.Context {
	return context.WithValue(ctx, key{}, members)
}

// Of returns "" unless the context is for one program.
func Of(ctx context.Context) ID {
	id, _ := ctx.Value(key{}).(ID)
	return id
}

// AllOf returns the programs whose credentials a context may use.
func AllOf(ctx context.Context) []ID {
	switch value := ctx.Value(key{}).(type) {
	case ID:
		return []ID{value}
	case func() []ID:
		return value()
	}
	return nil
}

// SetHeader names the program of a request's context, if it has one.
func SetHeader(req *http.Request) {
	if id := Of(req.Context()); id != "" {
		req.Header.Set(Header, string(id))
	}
}
