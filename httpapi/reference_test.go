package httpapi_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/framedb/framedb/internal/test/testkit"
)

// TestRouteReferenceMatchesOpenAPI keeps docs/reference/routes.md equal to openapi.yaml and the routes' roles.
func TestRouteReferenceMatchesOpenAPI(t *testing.T) {
	a := newAPI(t)
	doc := document(t, a)
	roles := map[string]string{}
	for route, role := range a.server.Roles() {
		roles[ginParam.ReplaceAllString(route, "{$1}")] = role
	}
	var page strings.Builder
	fmt.Fprintf(&page, "# REST routes\n\nThis page is generated from [openapi.yaml](../../httpapi/openapi.yaml); `make docs` updates it. "+
		"Every agent serves that document, with all schemas and responses, at `/openapi.json`.\n\n%s\nRequired parameters and fields are **bold**.\n", doc.Info.Description)
	listed := 0
	for _, tag := range doc.Tags {
		fmt.Fprintf(&page, "\n## %s\n\n| Route | Role | Purpose | Parameters | Body |\n|---|---|---|---|---|\n", strings.TrimSuffix(tag.Name+": "+tag.Description, ": "))
		for _, path := range slices.Sorted(maps.Keys(doc.Paths.Map())) {
			item := doc.Paths.Value(path)
			for _, method := range slices.Sorted(maps.Keys(item.Operations())) {
				op := item.GetOperation(method)
				if len(op.Tags) == 0 || op.Tags[0] != tag.Name {
					continue
				}

				listed++
				if !strings.HasSuffix(op.Summary, "(only for agents)") {
					fmt.Fprintf(&page, "| `%s %s` | %s | %s | %s | %s |\n", method, path, roles[method+" "+path],
						strings.ReplaceAll(op.Summary, "|", `\|`), parameterNames(slices.Concat(item.Parameters, op.Parameters)), bodyFields(op))
				}
			}
		}
	}
	if listed != len(roles) {
		t.Errorf("%d of %d routes have a tag that openapi.yaml declares", listed, len(roles))
	}
	testkit.CheckGolden(t, "../docs/reference/routes.md", page.String())
}

func fieldName(name string, required bool) string {
	if required {
		return "**`" + name + "`**"
	}
	return "`" + name + "`"
}

func parameterNames(parameters openapi3.Parameters) string {
	var names []string
	for _, p := range parameters {
		if p.Value.In != openapi3.ParameterInPath {
			names = append(names, fieldName(p.Value.Name, p.Value.Required))
		}
	}
	return strings.Join(names, ", ")
}

// bodyFields returns the fields of a JSON body, and the types of other bodies.
func bodyFields(op *openapi3.Operation) string {
	if op.RequestBody == nil {
		return ""
	}
	var names []string
	content := op.RequestBody.Value.Content
	for _, kind := range slices.Sorted(maps.Keys(content)) {
		schema := content[kind].Schema
		if kind != "application/json" || schema == nil || len(schema.Value.Properties) == 0 {
			names = append(names, strings.ReplaceAll(kind, "*", `\*`))
			continue
		}
		for _, name := range slices.Sorted(maps.Keys(schema.Value.Properties)) {
			names = append(names, fieldName(name, slices.Contains(schema.Value.Required, name)))
		}
	}
	return strings.Join(names, ", ")
}
