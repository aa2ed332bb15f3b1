//go:build !race

package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

const module = "github.com/framedb/framedb/"

// restrictedImports restricts libraries to the directories that may import them. Test support
// packages are exempt.
var restrictedImports = []struct{ library, folder, reason string }{
	{"github.com/asynkron/protoactor-go", "actors", "supervision is decided in one place"},
	{"github.com/hashicorp/raft", "raftstore", "what is replicated is decided in one place"},
	{"github.com/hashicorp/go-memdb", "raftstore/state", "tables are seen through View"},
	{"github.com/hashicorp/memberlist", "cluster", "gossip is seen through Cluster"},
	{"github.com/gin-gonic/gin", "httpapi", "routes are in one place"},
	{"k8s.io", "deploy/kubernetes", "nobody else inherits Kubernetes' modules"},
	{"sigs.k8s.io/kustomize", "deploy/kustomize", "manifests are rendered in one place"},
	{"github.com/spf13/cobra", "agent/cli", "commands are in one place"},
	{"github.com/aws", "internal/storage/awschain", "no user's program carries AWS's SDK"},
	{"github.com/minio/minio-go", "internal/storage/s3client", "keys and errors of S3 are handled in one place; backups add their calls, and tests and benchmarks use it to call the S3 endpoint"},
}

func TestImportsPointDownwards(t *testing.T) {
	for file, tree := range sources(t, parser.ImportsOnly) {
		folder := filepath.ToSlash(filepath.Dir(file))
		for _, spec := range tree.Imports {
			path, err := strconv.Unquote(spec.Path.Value)
			if err != nil {
				t.Fatal(err)
			}
			checkLayer(t, file, folder, path)
			checkRestricted(t, file, folder, path)
			if path == "golang.org/x/sync/errgroup" && isBelow(folder, "actors") && folder != "actors/internal/job" && !strings.HasSuffix(file, "_test.go") {
				t.Errorf("%s imports errgroup, in whose goroutines a panic ends the agent: use job.Group", file)
			}
			checkAPI(t, file, folder, path)
			checkCommandLine(t, file, folder, path)
		}
	}
}

// apiBasics lists the packages below httpapi/internal that others there may import, lowest
// first. Every other package there is an area, which only the table of routes imports.
var apiBasics = []string{"connowner", "traffic", "web", "control", "activity", "thumbnail", "objectguard"}

// checkAPI keeps the areas of the API apart, and Redis commands out of their handlers.
func checkAPI(t *testing.T, file, folder, path string) {
	if !isBelow(folder, "httpapi") || strings.HasSuffix(file, "_test.go") {
		return
	}
	if isBelow(path, "github.com/redis/go-redis") && folder != "httpapi/internal/activity" {
		t.Errorf("%s imports %s, but only httpapi/internal/activity sends Redis commands", file, path)
	}
	from, inside := strings.CutPrefix(folder, "httpapi/internal/")
	from, _, _ = strings.Cut(from, "/")
	if !inside || !isBelow(path, module+"httpapi") || isBelow(path, module+"httpapi/internal/"+from) {
		return
	}
	allowed := apiBasics
	if i := slices.Index(allowed, from); i >= 0 {
		allowed = allowed[:i]
	}
	if !slices.Contains(allowed, strings.TrimPrefix(path, module+"httpapi/internal/")) {
		t.Errorf("%s imports %s, but of the API's packages %s imports only %v: areas do not know each other", file, path, from, allowed)
	}
}

// checkCommandLine keeps the subjects of the command line apart, also in their tests.
func checkCommandLine(t *testing.T, file, folder, path string) {
	const parts = "agent/cli/internal"
	to := strings.TrimPrefix(path, module)

	switch {
	case to == parts+"/clitest":
		if !strings.HasSuffix(file, "_test.go") {
			t.Errorf("%s imports %s, which is for tests", file, to)
		}
	case isBelow(folder, parts) && isBelow(to, "agent/cli") && to != folder && to != parts+"/command":
		t.Errorf("%s imports %s, but subjects do not know each other: move what they share to %s/command", file, to, parts)
	}
}

func checkRestricted(t *testing.T, file, folder, path string) {
	for _, k := range restrictedImports {
		alsoAllowed := k.library == "github.com/spf13/cobra" && (folder == "agent" || folder == "agent/internal/commands" || isBelow(folder, "internal/systemtest")) || isBelow(folder, "internal/testkit")
		if k.library == "github.com/minio/minio-go" && (strings.HasSuffix(file, "_test.go") || folder == "internal/storage/backup" || folder == "internal/bench") {
			continue
		}
		if isBelow(path, k.library) && !isBelow(folder, k.folder) && !alsoAllowed {
			t.Errorf("%s imports %s, but only %s does: %s", file, path, k.folder, k.reason)
		}
	}
}

func isBelow(path, folder string) bool { return path == folder || strings.HasPrefix(path, folder+"/") }

func TestPackagesHaveOneComment(t *testing.T) {
	comments := map[string]int{}
	for file, tree := range sources(t, parser.PackageClauseOnly|parser.ParseComments) {
		folder := filepath.Dir(file)
		if strings.HasSuffix(file, "_test.go") {
			continue
		}
		comments[folder] += 0
		if tree.Doc != nil {
			comments[folder]++
		}
	}
	for folder, n := range comments {
		if n != 1 {
			t.Errorf("%s has %d package comments, want 1", folder, n)
		}
	}
}

// sources parses the module's Go files and returns them by relative path. Like the go command,
// it skips nested modules and testdata.
func sources(t *testing.T, mode parser.Mode) map[string]*ast.File {
	t.Helper()
	fset := token.NewFileSet()
	const root = "../.."
	files := map[string]*ast.File{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil || d.Name() == ".cache" || d.Name() == "testdata" {
				return fs.SkipDir
			}
		}
		if err != nil || d.IsDir() || !strings.HasSuffix(path, ".go") {
			return err
		}
		tree, err := parser.ParseFile(fset, path, nil, mode)
		rel, _ := filepath.Rel(root, path)
		files[rel] = tree
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return files
}
