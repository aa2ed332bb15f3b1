//go:build !race

package agent

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli"
	"github.com/framedb/framedb/internal/test/testkit"
)

// computed stands for a part of a text that is filled in at run time.
const computed = "VALUE"

var (
	formatVerb    = regexp.MustCompile(`%(\[\d\])?[.\d]*[a-z]`)
	interpolation = regexp.MustCompile(`\$?\{[^{}]*\}`)
	// advisedCommand ends at punctuation. After -n, framedb is a namespace.
	advisedCommand = regexp.MustCompile(`(-n )?\bframedb((?: (?:'[^' ]*'|[\w=*/@-]|[.:,][\w/])+)+)`)
)

// goTexts returns the strings of a Go file, with concatenations joined. It leaves out the help.
func goTexts(path string) (texts []string, err error) {
	file, err := parser.ParseFile(token.NewFileSet(), path, nil, parser.SkipObjectResolution)
	if err != nil {
		return nil, err
	}

	var visit func(ast.Node) bool
	var textOf func(ast.Node) string
	textOf = func(n ast.Node) string {
		switch n := n.(type) {
		case *ast.BasicLit:
			text, _ := strconv.Unquote(n.Value) // a number gives none
			return formatVerb.ReplaceAllString(text, computed)
		case *ast.BinaryExpr:
			return textOf(n.X) + textOf(n.Y)
		}
		ast.Inspect(n, visit)
		return computed
	}
	visit = func(n ast.Node) bool {
		switch n := n.(type) {
		case *ast.KeyValueExpr:
			return !slices.Contains([]string{"Long", "Example"}, fmt.Sprint(n.Key))
		case *ast.BasicLit, *ast.BinaryExpr:
			text := textOf(n)
			texts = append(texts, text)
			return false
		}
		return true
	}

	ast.Inspect(file, visit)
	return texts, nil
}

// scriptTexts returns the lines of a script that may have a command.
func scriptTexts(path string) (texts []string, err error) {
	content, err := os.ReadFile(path)
	for line := range strings.Lines(string(content)) {
		start := strings.Index(line, "framedb ")
		if start < 0 {
			continue
		}

		line = line[start:]
		for interpolation.MatchString(line) {
			line = interpolation.ReplaceAllString(line, computed)
		}
		texts = append(texts, line)
	}
	return texts, err
}

// isOfExistingLink reports whether the arguments of bucket link are more than an example for a new link.
func isOfExistingLink(args []string) bool {
	return len(args) > 0 && (strings.HasPrefix(args[0], computed) || strings.HasPrefix(args[0], "--"))
}

// checkAdvice checks the words after "framedb". Unless they are a whole text, a sentence may go on after the command.
func checkAdvice(root *cobra.Command, words []string, whole bool) error {
	cmd, rest, _ := root.Find(words) // it fails only for the root
	isFlag := func(word string) bool { return strings.HasPrefix(word, "--") }
	switch path := cmd.CommandPath(); {
	case cmd == root && (words[0] == computed || !slices.ContainsFunc(words, isFlag)):
		return nil // such as "the framedb container image"
	case slices.Contains(rest, "--help"):
		return nil
	case cmd.HasSubCommands() && !cmd.HasAvailableLocalFlags(), cmd == root:
		return errors.New("there is no such command")
	case path == "framedb ingestion set", path == "framedb ingestion delete", slices.Contains(rest, "--metadata"):
		return errors.New("it replaces settings that it does not name")
	case slices.Contains(rest, "--external"), slices.Contains(rest, "--each-node"), path == "framedb bucket link" && isOfExistingLink(rest):
		return errors.New("it drops settings that it does not name: use a command of package findings")
	}

	var args []string
	for i := 0; i < len(rest); i++ {
		if rest[i] == "--" { // a program and its own flags follow
			return cmd.ParseFlags(rest)
		}

		name, value, hasValue := strings.Cut(strings.TrimLeft(rest[i], "-"), "=")
		if rest[i] == "-o" {
			name = "output"
		} else if !isFlag(rest[i]) {
			args = append(args, rest[i])
			continue
		}

		flag := cmd.Flag(strings.TrimSuffix(name, computed))
		if flag == nil {
			return fmt.Errorf("there is no flag --%s", name)
		}
		if !hasValue && flag.NoOptDefVal == "" && i+1 < len(rest) {
			i++
			value, hasValue = rest[i], true
		}

		isPlaceholder := strings.ContainsAny(value, "AENOU")
		if hasValue && !isPlaceholder && flag.Value.Set(value) != nil {
			return fmt.Errorf("--%s does not take %q", name, value)
		}
	}

	if whole && len(rest) > 0 {
		return cmd.ValidateArgs(args)
	}
	return nil
}

// The texts of findings, errors, the page and the Python package are searched for commands.
func TestAdviceParsesAndReplacesNoSettings(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	root := cli.NewRoot("")
	AddCommands(root)

	found := 0
	check := func(path string, entry fs.DirEntry, err error) error {
		var texts []string
		switch kind := filepath.Ext(path); {
		case err != nil:
			return err
		case entry.IsDir() && (entry.Name()[0] == '.' || slices.Contains([]string{"bench", "e2e", "testdata", "testkit", "tests", "build", "venv"}, entry.Name())):
			return fs.SkipDir
		case kind == ".go" && !strings.HasSuffix(path, "_test.go"):
			texts, err = goTexts(path)
		case kind == ".js", kind == ".py", kind == ".lua":
			texts, err = scriptTexts(path)
		}

		for _, text := range texts {
			for _, match := range advisedCommand.FindAllStringSubmatch(text, -1) {
				found++
				if err := checkAdvice(root, strings.Fields(match[2]), match[0] == text); err != nil && match[1] == "" {
					t.Errorf("%s advises %q, but %v", path, match[0], err)
				}
			}
		}
		return err
	}

	for _, dir := range []string{"actors", "agent", "client", "cluster", "deploy", "httpapi", "internal", "raftstore"} {
		if err := filepath.WalkDir(filepath.Join("..", dir), check); err != nil {
			t.Fatal(err)
		}
	}
	if found < 200 {
		t.Errorf("got %d commands, want at least 200", found)
	}

	for _, wrong := range []string{
		"camera change gate", "cam update --fps 5", "camera update gate --rate 5", "camera update gate --fps x", "camera add gate",
		"ingestion set gate", "bucket link VALUE ORIGIN", "storage update VALUE --external ADDRESS", "cluster create VALUE --each-node",
	} {
		if checkAdvice(root, strings.Fields(wrong), true) == nil {
			t.Errorf("%q passes, want an error", wrong)
		}
	}
}
