//go:build !race

package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"path/filepath"
	"strings"
	"testing"
)

const maxMethods = 60

func TestAgentHasNoTypeWithTooManyMethods(t *testing.T) {
	methods := map[string]int{}
	for _, file := range pagesBelow(t, "../../../agent", ".go") {
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			t.Fatal(err)
		}

		for _, decl := range tree.Decls {
			if f, isFunc := decl.(*ast.FuncDecl); isFunc && f.Recv != nil {
				receiver := strings.TrimPrefix(types.ExprString(f.Recv.List[0].Type), "*")
				methods[filepath.Dir(file)+"."+receiver]++
			}
		}
	}

	for name, n := range methods {
		if n > maxMethods {
			t.Errorf("%s: got %d methods, want at most %d: give a subject its own type or package", name, n, maxMethods)
		}
	}
}
