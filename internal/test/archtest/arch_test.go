//go:build !race

package archtest

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const module = "github.com/framedb/framedb/"

// restrictedImports restricts libraries to the folders that may import them. Tests and their tools are exempt.
var restrictedImports = []struct {
	library string
	folders []string
	reason  string
}{
	{"github.com/asynkron/protoactor-go", []string{"actors"}, "supervision is decided in one place"},
	{"github.com/hashicorp/raft", []string{"raftstore"}, "what is replicated is decided in one place"},
	{"github.com/hashicorp/go-memdb", []string{"raftstore/state"}, "tables are seen through View"},
	{"github.com/hashicorp/memberlist", []string{"cluster"}, "gossip is seen through Cluster"},
	{"github.com/gin-gonic/gin", []string{"httpapi", "internal/cameras/api", "internal/jobs/api"}, "only handlers know the router"},
	{"k8s.io", []string{"deploy/kubernetes"}, "nobody else inherits Kubernetes' modules"},
	{"sigs.k8s.io/kustomize", []string{"deploy/kustomize"}, "manifests are rendered in one place"},
	{"github.com/spf13/cobra", []string{"agent", "internal/cameras/cli", "internal/jobs/cli"}, "only commands know their framework"},
	{"github.com/aws", []string{"internal/persistent/awschain"}, "no user's program carries AWS's SDK"},
	{"github.com/minio/minio-go", []string{"internal/persistent/s3client", "internal/transfer/backup"},
		"keys and errors of S3 are handled in one place, and backups add their calls"},
}

func TestLibrariesStayInTheirFolders(t *testing.T) {
	for _, d := range dependencies(t) {
		if d.isOfTest() || isBelow(d.from, "internal/test") {
			continue
		}

		for _, k := range restrictedImports {
			if isBelow(d.to, k.library) && !isBelowAny(d.from, k.folders) {
				t.Errorf("%s imports %s, but only %v may: %s", d.file, d.to, k.folders, k.reason)
			}
		}

		isSupervised := isBelowAny(d.from, []string{"actors", "internal/cameras/capture", "internal/cameras/groups", "internal/cameras/recorder", "internal/memory/framecache"})
		if d.to == "golang.org/x/sync/errgroup" && isSupervised && d.from != "actors/task" {
			t.Errorf("%s imports errgroup, in whose goroutines a panic ends the agent: use task.Group", d.file)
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
	const root = "../../.."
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
