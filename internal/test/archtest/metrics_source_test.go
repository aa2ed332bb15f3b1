//go:build !race

package archtest

import (
	"go/ast"
	"go/token"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
)

var metricConstructor = regexp.MustCompile(`^New(Counter|Gauge|Histogram|Summary|Desc)(Vec|Func)?$`)

type metric struct {
	name, kind, help string
	labels           []string
}

// declaredMetrics reads the metrics from the source, because a scrape lacks those that have no series yet.
func declaredMetrics(t *testing.T) (all []metric) {
	t.Helper()
	files := sources(t, 0)
	maps.DeleteFunc(files, func(path string, _ *ast.File) bool { return strings.HasSuffix(path, "_test.go") })

	helpers := map[string]map[string]*ast.FuncLit{} // by folder and name
	for path, file := range files {
		folder := filepath.Dir(path)
		if helpers[folder] == nil {
			helpers[folder] = map[string]*ast.FuncLit{}
		}
		for _, decl := range file.Decls {
			if f, ok := decl.(*ast.FuncDecl); ok && isMetricHelper(f.Type) {
				helpers[folder][f.Name.Name] = &ast.FuncLit{Type: f.Type, Body: f.Body}
			}
		}
	}

	for path, file := range files {
		r := metricReader{helpers: maps.Clone(helpers[filepath.Dir(path)])}
		r.read(file, bindings{})

		for _, m := range r.metrics {
			if !strings.HasPrefix(m.name, "framedb_") || m.help == "" {
				t.Errorf("%s: got the metric %+v, want a name and a help text from literals, or from a func(name, help ...)", path, m)
			}
			m.labels = slices.Sorted(slices.Values(slices.Concat(m.labels, r.commonLabels)))
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b metric) int { return strings.Compare(a.name, b.name) })
	return all
}

// bindings has the strings that variables and parameters hold.
type bindings map[string][]string

// metricReader finds the calls of Prometheus' constructors in one file. It follows calls of
// helpers, which are the functions whose parameters begin with name and help.
type metricReader struct {
	helpers      map[string]*ast.FuncLit
	metrics      []metric
	commonLabels []string // from WrapRegistererWith
}

func (r *metricReader) read(root ast.Node, known bindings) {
	ast.Inspect(root, func(node ast.Node) bool {
		switch n := node.(type) {
		case *ast.FuncDecl:
			return !isMetricHelper(n.Type)
		case *ast.FuncLit:
			return !isMetricHelper(n.Type)
		case *ast.AssignStmt:
			if n.Tok == token.DEFINE {
				r.define(lastName(n.Lhs[0]), n.Rhs[0], known)
			}
		case *ast.CallExpr:
			r.readCall(n, known)
		}
		return true
	})
}

func (r *metricReader) define(name string, value ast.Expr, known bindings) {
	if f, ok := value.(*ast.FuncLit); ok && isMetricHelper(f.Type) {
		r.helpers[name] = f
		return
	}
	delete(r.helpers, name)
	known[name] = r.stringsOf(value, known)
}

func (r *metricReader) readCall(call *ast.CallExpr, known bindings) {
	callee := lastName(call.Fun)
	switch {
	case r.helpers[callee] != nil && len(call.Args) >= 2: // another type may have a method of that name
		r.read(r.helpers[callee].Body, r.bind(call, known))
	case callee == "WrapRegistererWith":
		r.commonLabels = r.stringsOf(call.Args[0], known)
	case metricConstructor.MatchString(callee):
		r.metrics = append(r.metrics, newMetric(callee, r.stringsOfAll(call.Args, known)))
	}
}

// newMetric takes the strings of a constructor's arguments: the name, the help text and the labels.
func newMetric(constructor string, texts []string) metric {
	if len(texts) < 2 {
		return metric{}
	}

	kind := strings.ToLower(metricConstructor.FindStringSubmatch(constructor)[1])
	if kind == "desc" { // a description has no type, so the naming convention decides
		kind = "gauge"
		if strings.HasSuffix(texts[0], "_total") {
			kind = "counter"
		}
	}
	return metric{name: texts[0], kind: kind, help: texts[1], labels: texts[2:]}
}

// bind returns the bindings inside the helper that is called.
func (r *metricReader) bind(call *ast.CallExpr, known bindings) bindings {
	inside := maps.Clone(known)
	names := parameterNames(r.helpers[lastName(call.Fun)].Type)
	for _, name := range names {
		delete(inside, name)
	}

	for i, arg := range call.Args {
		name := names[min(i, len(names)-1)] // the last parameter may be variadic
		inside[name] = append(inside[name], r.stringsOf(arg, known)...)
	}
	return inside
}

// stringsOf returns the strings that an expression consists of, in their order.
func (r *metricReader) stringsOf(expr ast.Expr, known bindings) []string {
	switch e := expr.(type) {
	case *ast.BasicLit:
		if text, err := strconv.Unquote(e.Value); err == nil {
			return []string{text}
		}
	case *ast.Ident:
		return known[e.Name]
	case *ast.BinaryExpr:
		return []string{strings.Join(r.stringsOfAll([]ast.Expr{e.X, e.Y}, known), "")}
	case *ast.CompositeLit:
		return r.stringsOfAll(e.Elts, known)
	case *ast.KeyValueExpr:
		if field := lastName(e.Key); field == "Name" || field == "Help" {
			return r.stringsOf(e.Value, known)
		}
		return r.stringsOf(e.Key, nil) // a constant label
	case *ast.CallExpr:
		if helper := r.helpers[lastName(e.Fun)]; helper != nil {
			if result, ok := helper.Body.List[0].(*ast.ReturnStmt); ok {
				return r.stringsOfAll(result.Results, r.bind(e, known))
			}
		}
		return r.stringsOfAll(e.Args, known) // a conversion, append or slices.Concat
	}
	return nil
}

func (r *metricReader) stringsOfAll(list []ast.Expr, known bindings) (texts []string) {
	for _, expr := range list {
		texts = append(texts, r.stringsOf(expr, known)...)
	}
	return texts
}

func isMetricHelper(f *ast.FuncType) bool {
	names := parameterNames(f)
	return len(names) >= 2 && names[0] == "name" && names[1] == "help"
}

func parameterNames(f *ast.FuncType) (names []string) {
	for _, field := range f.Params.List {
		for _, name := range field.Names {
			names = append(names, name.Name)
		}
	}
	return names
}

// lastName returns b for the expressions b and a.b, and otherwise "".
func lastName(expr ast.Expr) string {
	switch e := expr.(type) {
	case *ast.Ident:
		return e.Name
	case *ast.SelectorExpr:
		return e.Sel.Name
	}
	return ""
}
