//go:build !race

package archtest

import (
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"maps"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
)

// publicPackages are the packages that programs import.
var publicPackages = []string{"client", "client/frames", "client/ingest", "client/objects", "client/wire"}

// Programs use the symbols of the public packages, so each change of them has to show in a
// diff. The list also has the other types that such a symbol exposes.
func TestExportedSymbolsAreListed(t *testing.T) {
	t.Parallel()
	l := &symbolList{types: map[typeName][]typeDecl{}, methods: map[typeName][]methodDecl{}, seen: map[typeName]bool{}, lines: map[string]bool{}}
	var public []sourceFile
	for name, tree := range sources(t, parser.SkipObjectResolution) {
		if strings.HasSuffix(name, "_test.go") || tree.Name.Name == "main" {
			continue
		}
		file := sourceFile{filepath.ToSlash(filepath.Dir(name)), tree}
		if l.index(file); slices.Contains(publicPackages, file.folder) {
			public = append(public, file)
		}
	}
	for _, file := range public {
		l.addFile(file)
	}

	testkit.CheckGolden(t, "testdata/exported.txt", strings.Join(slices.Sorted(maps.Keys(l.lines)), "\n")+"\n")
}

type sourceFile struct {
	folder string
	*ast.File
}

// resolve returns what a name in the file refers to, if that is in this module.
func (f sourceFile) resolve(name ast.Expr) (typeName, bool) {
	switch name := name.(type) {
	case *ast.Ident:
		return typeName{f.folder, name.Name}, true
	case *ast.SelectorExpr:
		for _, spec := range f.Imports {
			folder, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			as := path.Base(folder)
			if spec.Name != nil {
				as = spec.Name.Name
			}
			if ours && as == types.ExprString(name.X) {
				return typeName{folder, name.Sel.Name}, true
			}
		}
	}
	return typeName{}, false
}

type typeName struct{ folder, name string }

type typeDecl struct {
	file sourceFile
	*ast.TypeSpec
}

type methodDecl struct {
	file sourceFile
	*ast.FuncDecl
}

// symbolList collects one line for each symbol, field and method.
type symbolList struct {
	types   map[typeName][]typeDecl // a type may have a declaration for each platform
	methods map[typeName][]methodDecl
	seen    map[typeName]bool
	lines   map[string]bool
}

func (l *symbolList) index(file sourceFile) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if decl.Recv != nil && decl.Name.IsExported() {
				receiver := typeName{file.folder, baseName(decl.Recv.List[0].Type)}
				l.methods[receiver] = append(l.methods[receiver], methodDecl{file, decl})
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				if spec, isType := spec.(*ast.TypeSpec); isType {
					name := typeName{file.folder, spec.Name.Name}
					l.types[name] = append(l.types[name], typeDecl{file, spec})
				}
			}
		}
	}
}

// baseName returns T for *pkg.T[X].
func baseName(typ ast.Expr) string {
	name, _, _ := strings.Cut(strings.TrimPrefix(types.ExprString(typ), "*"), "[")
	return name[strings.LastIndex(name, ".")+1:]
}

func (l *symbolList) add(folder, name, description string) {
	l.lines[strings.TrimSpace(fmt.Sprintf("%s.%s %s", folder, name, description))] = true
}

func (l *symbolList) addFile(file sourceFile) {
	for _, decl := range file.Decls {
		switch decl := decl.(type) {
		case *ast.FuncDecl:
			if decl.Recv == nil && decl.Name.IsExported() {
				l.add(file.folder, decl.Name.Name, l.describe(file, decl.Type))
			}
		case *ast.GenDecl:
			for _, spec := range decl.Specs {
				l.addSpec(file, decl.Tok, spec)
			}
		}
	}
}

func (l *symbolList) addSpec(file sourceFile, kind token.Token, spec ast.Spec) {
	switch spec := spec.(type) {
	case *ast.TypeSpec:
		if spec.Name.IsExported() {
			l.addType(typeName{file.folder, spec.Name.Name})
		}
	case *ast.ValueSpec:
		for _, name := range spec.Names {
			if name.IsExported() {
				l.add(file.folder, name.Name, kind.String()+" "+l.describe(file, spec.Type))
			}
		}
	}
}

func (l *symbolList) addType(name typeName) {
	if l.seen[name] {
		return
	}
	l.seen[name] = true
	for _, decl := range l.types[name] {
		if decl.Assign.IsValid() {
			l.add(name.folder, name.name, "type = "+l.describe(decl.file, decl.Type))
		} else {
			l.addUnderlying(name, decl)
		}
	}
	for _, method := range l.methods[name] {
		kind := "method "
		if _, isPointer := method.Recv.List[0].Type.(*ast.StarExpr); isPointer {
			kind = "pointer method "
		}
		l.add(name.folder, name.name+"."+method.Name.Name, kind+l.describe(method.file, method.Type))
	}
}

// addUnderlying lists the underlying type of decl under a name. A type that is defined as
// another has its fields, but not its methods.
func (l *symbolList) addUnderlying(name typeName, decl typeDecl) {
	switch typ := decl.Type.(type) {
	case *ast.StructType:
		l.add(name.folder, name.name, "type struct")
		l.addMembers(name, decl.file, "field", typ.Fields)
	case *ast.InterfaceType:
		l.add(name.folder, name.name, "type interface")
		l.addMembers(name, decl.file, "requires", typ.Methods)
	default:
		other, _ := decl.file.resolve(typ)
		for _, decl := range l.types[other] {
			l.addUnderlying(name, decl)
		}
		if l.types[other] == nil {
			l.add(name.folder, name.name, "type "+l.describe(decl.file, typ))
		}
	}
}

func (l *symbolList) addMembers(of typeName, file sourceFile, kind string, members *ast.FieldList) {
	for _, member := range members.List {
		if member.Names == nil {
			l.add(of.folder, of.name+"."+baseName(member.Type), "embeds "+l.describe(file, member.Type))
		}
		for _, name := range member.Names {
			if name.IsExported() {
				l.add(of.folder, of.name+"."+name.Name, kind+" "+l.describe(file, member.Type))
			}
		}
	}
}

// describe returns a type without the names of parameters, and lists the types that it mentions.
func (l *symbolList) describe(file sourceFile, typ ast.Expr) string {
	if typ == nil {
		return ""
	}
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.FuncType:
			node.Params, node.Results = unnamed(node.Params), unnamed(node.Results)
		case *ast.Field: // its names are no types
			ast.Inspect(node.Type, visit)
			return false
		case ast.Expr:
			name, isName := file.resolve(node)
			if isName {
				l.addType(name)
			}
			_, isQualified := node.(*ast.SelectorExpr)
			return !isQualified
		}
		return true
	}
	ast.Inspect(typ, visit)
	return types.ExprString(typ)
}

func unnamed(fields *ast.FieldList) *ast.FieldList {
	if fields == nil {
		return nil
	}
	plain := new(ast.FieldList)
	for _, field := range fields.List {
		for range max(1, len(field.Names)) {
			plain.List = append(plain.List, &ast.Field{Type: field.Type})
		}
	}
	return plain
}
