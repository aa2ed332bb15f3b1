//go:build !race

package archtest

import (
	"errors"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

func TestMSETIsSentOnlyByFramewrite(t *testing.T) {
	t.Parallel()
	for name, tree := range sources(t, parser.SkipObjectResolution) {
		if strings.HasSuffix(name, "_test.go") || filepath.ToSlash(name) == "internal/frames/framewrite/transaction.go" {
			continue
		}
		ast.Inspect(tree, func(node ast.Node) bool {
			command := ""
			switch node := node.(type) {
			case *ast.BasicLit:
				command = strings.Trim(node.Value, "\"`")
			case *ast.SelectorExpr: // of go-redis
				command = node.Sel.Name
			}
			if strings.EqualFold(command, "MSET") || strings.EqualFold(command, "MSETNX") {
				t.Errorf("%s sends %s, but frames are written by framewrite.Store, so that all writers agree", name, command)
			}
			return true
		})
	}
}

func TestNothingUsesDeprecatedSymbols(t *testing.T) {
	t.Parallel()
	const deprecated = "client/frames/deprecated.go"
	m := &moduleTypes{fset: token.NewFileSet(), files: map[string][]*ast.File{}, imported: map[string]*types.Package{}}
	toCheck := map[string][]*ast.File{} // by folder and name of the package, with its tests
	for name, tree := range sourcesIn(t, m.fset, parser.SkipObjectResolution) {
		folder, isTest := filepath.ToSlash(filepath.Dir(name)), strings.HasSuffix(name, "_test.go")
		if !isTest {
			m.files[module+folder] = append(m.files[module+folder], tree)
		}
		if !isTest || folder != path.Dir(deprecated) { // those tests keep the promise
			toCheck[folder+" "+tree.Name.Name] = append(toCheck[folder+" "+tree.Name.Name], tree)
		}
	}
	isDeprecated := func(at token.Pos) bool {
		return at.IsValid() && strings.HasSuffix(filepath.ToSlash(m.fset.File(at).Name()), deprecated)
	}
	inside := 0
	for name, files := range toCheck {
		if !slices.ContainsFunc(files, importsClient) {
			continue
		}
		info := &types.Info{Uses: map[*ast.Ident]types.Object{}}
		(&types.Config{Importer: m, Error: func(error) {}}).Check(name, m.fset, files, info)
		for use, object := range info.Uses {
			if isDeprecated(object.Pos()) && isDeprecated(use.Pos()) {
				inside++
			} else if isDeprecated(object.Pos()) {
				t.Errorf("%v: %s is deprecated: use internal/frames/groupstore or internal/frames/framewrite", m.fset.Position(use.Pos()), use.Name)
			}
		}
	}
	if inside == 0 {
		t.Errorf("the test does not see the symbols of %s", deprecated)
	}
}

func importsClient(file *ast.File) bool {
	return slices.ContainsFunc(file.Imports, func(spec *ast.ImportSpec) bool { return strings.Contains(spec.Path.Value, module+"client") })
}

// moduleTypes is an importer that knows only the declarations of this module, which makes it quick.
// Types from elsewhere are invalid, so their errors are ignored.
type moduleTypes struct {
	fset     *token.FileSet
	files    map[string][]*ast.File // by import path
	imported map[string]*types.Package
}

func (m *moduleTypes) Import(path string) (*types.Package, error) {
	if m.files[path] == nil {
		return nil, errors.ErrUnsupported
	}
	if m.imported[path] == nil {
		m.imported[path], _ = (&types.Config{Importer: m, IgnoreFuncBodies: true, Error: func(error) {}}).Check(path, m.fset, m.files[path], nil)
	}
	return m.imported[path], nil
}
