//go:build !race

package archtest

import (
	"go/ast"
	"go/parser"
	"path/filepath"
	"strings"
	"testing"
)

func TestMSETIsSentOnlyByFramewrite(t *testing.T) {
	t.Parallel()
	for name, tree := range sources(t, parser.SkipObjectResolution) {
		if strings.HasSuffix(name, "_test.go") || filepath.ToSlash(name) == "internal/memory/framewrite/transaction.go" {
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
