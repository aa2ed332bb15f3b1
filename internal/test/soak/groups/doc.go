// Package groups tests consumer groups against a model: each frame is delivered or counted,
// whatever happens around it. It has only tests; see DESIGN.md.
package groups
