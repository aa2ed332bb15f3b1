package client

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"go/scanner"
	"go/token"
	"os"
	"reflect"
	"runtime"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/lib/shell"
)

// fingerprintOf returns what tells whether a function has changed between two runs, or "" if nothing does.
func fingerprintOf(given string, function any) string {
	method, text := "text", given
	if given == "" {
		method, text = "go", sourceOf(function)
	}
	if text == "" {
		return ""
	}

	sum := sha256.Sum256([]byte(text))
	return fmt.Sprintf("%s:%x", method, sum[:8])
}

// sourceOf returns the tokens of a function, if its file is still the one that was compiled.
func sourceOf(function any) string {
	compiled := runtime.FuncForPC(reflect.ValueOf(function).Pointer())
	if compiled == nil {
		return ""
	}
	path, line := compiled.FileLine(compiled.Entry())

	executable, _ := os.Executable() // Stat fails for ""
	program, programErr := os.Stat(executable)
	file, fileErr := os.Stat(path)
	if programErr != nil || fileErr != nil || file.ModTime().After(program.ModTime()) {
		return ""
	}

	source, _ := os.ReadFile(path) // without it, there are no tokens
	return bodyAt(source, line)
}

// bodyAt returns the body of the first function that begins on a line, without comments and layout.
func bodyAt(source []byte, line int) string {
	file := token.NewFileSet().AddFile("", -1, len(source))
	var tokens scanner.Scanner
	tokens.Init(file, source, nil, 0)

	var body strings.Builder
	isInFunction, depth := false, 0
	for {
		position, kind, text := tokens.Scan()
		isInFunction = isInFunction || (kind == token.FUNC && file.Line(position) == line)

		switch {
		case kind == token.EOF:
			return ""
		case !isInFunction, kind == token.SEMICOLON, kind == token.COMMA:
			continue
		case body.Len() > 0 || (kind == token.LBRACE && depth == 0):
			fmt.Fprintln(&body, kind, text)
		}

		switch kind {
		case token.LPAREN, token.LBRACE:
			depth++
		case token.RPAREN, token.RBRACE:
			depth--
		}
		if body.Len() > 0 && depth == 0 {
			return body.String()
		}
	}
}

// refusalOfChange returns the error of a run whose job has results from before a change of the function.
func (r *jobRun) refusalOfChange(kept int64) *wire.Error {
	job := r.job
	redo := fmt.Sprintf("framedb job redo %s %s --all%s",
		shell.Quote(cmp.Or(job.source, string(job.bucket))), job.name, personal.AddrFlag(job.client.cfg.isPersonal()))

	return wire.InField("function", wire.Errorf(wire.CodeConflict,
		"function has changed under the same version, which has results already (%d). "+
			"To keep them, give --keep-results, or KeepResults in Go. To compute them again, give a new version, or run %s", kept, redo))
}
