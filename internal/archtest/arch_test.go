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

// anywhere lists what every package may import, because it imports none of ours.
var anywhere = []string{"internal/retry", "internal/units"}

// layers lists the FrameDB packages that each directory tree may import. The first match
// applies. A directory may always import itself and its subdirectories.
var layers = []struct {
	folder  string
	allowed []string
	reason  string
}{
	{"client/wire", nil, "everyone imports it"},
	{"client", []string{"internal/storage/bodies", "internal/clocks", "internal/jobs/jobwire", "internal/buffers", "internal/frames/framekeys", "internal/frames/framewrite", "internal/frames/groupstore", "internal/storage/leanread", "internal/storage/localfile", "internal/frames/metadata", "internal/storage/prefetch", "internal/frames/redismaster", "internal/frames/resp", "internal/storage/sqlconn", "internal/textfile", "internal/storage/tikv", "internal/reach", "internal/storage"}, "a program that uses FrameDB must not carry the agent"},
	{"deploy", []string{"client", "internal/atomicfile", "internal/storage/tikv", "internal/storage"}, "drivers know nothing of who decides"},
	{"raftstore/state", []string{"client/wire"}, "Apply is a pure function of the log"},
	{"raftstore", []string{"client/wire"}, "it replicates commands, whatever they mean"},
	{"cluster", []string{"client/wire", "internal/textfile"}, "gossip knows who is alive and nothing else"},
	{"actors", []string{"client", "deploy", "internal/clocks", "internal/atomicfile", "internal/buffers", "internal/catchup", "internal/frames/clusterpool", "internal/crashlog", "internal/video/demand", "internal/feature", "internal/findings", "internal/frames/framewrite", "internal/frames/groupstore", "internal/frames/locality", "internal/frames/metadata", "internal/fleet/placement", "internal/video/recording", "internal/frames/redismaster", "internal/video", "raftstore/state", "internal/storage"}, "they get the store as an interface"},
	{"httpapi", []string{"client", "internal/storage/backup", "internal/storage/bodies", "internal/storage/buckets", "internal/buffers", "internal/catchup", "internal/frames/clusterpool", "internal/fleet/eachnode", "internal/feature", "internal/findings", "internal/frames/framewrite", "internal/frames/groupstore", "internal/jobs", "internal/jobs/jobwire", "internal/jobs/keysource", "internal/storage/leanread", "internal/storage/localfile", "internal/frames/locality", "internal/frames/metadata", "internal/storage/objecttar", "internal/frames/pattern", "internal/peerauth", "internal/fleet/placement", "internal/storage/prefetch", "internal/video/rawjpeg", "internal/video/recording", "internal/frames/redismaster", "internal/frames/runs", "internal/textfile", "internal/video", "internal/yamlfile", "raftstore/state", "internal/fleet/maxmemory", "internal/storage"}, "it gets store and actors as interfaces"},
	{"internal/testkit/agenttest", []string{"agent/cli", "client", "internal/storage", "internal/testkit"}, "it runs the framedb command in tests, also in those of package agent"},
	{"internal/testkit/runtest", []string{"actors/groups", "actors/ingest", "client", "httpapi", "internal/frames/clusterpool", "internal/frames/groupstore", "internal/testkit", "raftstore/state"}, "it serves runs in the tests of the client, which must not carry the drivers"},
	{"internal/testkit", []string{"internal/jobs/jobwire", "client", "httpapi", "internal/storage/bodies", "internal/storage/buckets", "internal/storage/leanread", "internal/storage/objectcache", "internal/storage/s3client", "raftstore", "internal/storage"}, "only tests import it"},
	{"internal/atomicfile", nil, "it writes files, whatever they mean"},
	{"internal/destination", []string{"internal/atomicfile"}, "it writes to what a user has named, whatever the bytes mean"},
	{"internal/storage/backup", []string{"client", "internal/storage/s3client"}, "it copies objects, whatever keeps them"},
	{"internal/bench", []string{"client", "internal/testkit/s3test", "internal/testkit/videotest", "internal/video", "internal/storage"}, "it measures what a user's program sees"},
	{"internal/storage/bodies", []string{"client/objects", "client/wire"}, "it says what a database and a store of bodies expect of each other"},
	{"internal/storage/buckets", []string{"client/objects", "client/wire", "internal/atomicfile", "internal/storage/bodies", "internal/buffers", "internal/findings", "internal/storage/objectcache", "internal/peerauth", "internal/storage/s3client", "raftstore/state", "internal/storage"}, "it reaches the bodies, and leaves HTTP routes to the API"},
	{"internal/jobs/jobwire", []string{"client/wire"}, "workers and agents speak the same protocol"},
	{"internal/jobs/schedule", []string{"client/objects", "client/wire"}, "it only decides, from what it is told"},
	{"internal/jobs/keysource", []string{"client/objects", "client/wire", "internal/jobs/jobwire", "internal/video/recording"}, "the API and jobs bound keys by the same rules"},
	{"internal/buffers", []string{"client/wire"}, "it pools bytes, whatever they mean"},
	{"internal/catchup", nil, "it paces a function, whatever the store is"},
	{"internal/clocks", nil, "it compares times, whatever keeps them"},
	{"internal/frames/clusterpool", []string{"client", "internal/frames/groupstore", "internal/frames/redismaster", "raftstore/state"}, "it gives clients the members that the store has"},
	{"internal/crashlog", nil, "it counts panics, whatever has panicked"},
	{"internal/feature", []string{"client/wire"}, "it only decides, from what gossip and the store know"},
	{"internal/frames/filerun", []string{"client", "internal/atomicfile", "internal/destination", "internal/frames/metadata", "internal/storage/objectdir", "internal/video"}, "it is a client that sends files, and leaves flags and printing to the command line"},
	{"internal/findings", []string{"client/wire"}, "the agent and the command line apply the same rules"},
	{"internal/jobs/jobexec", []string{"client"}, "it is a job's function like any other, and leaves flags and printing to the command line"},
	{"internal/storage/localfile", nil, "it receives a file and gives it a path, whatever the file is"},
	{"internal/storage/objectcache", []string{"internal/storage/bodies"}, "it keeps files by name, and leaves checksums to their readers"},
	{"internal/fleet/manifest", []string{"client", "deploy/kubernetes", "internal/storage/backup", "internal/fleet/eachnode", "internal/frames/metadata", "internal/frames/pattern", "internal/video/recording", "internal/textfile", "internal/yamlfile"}, "it is a client that checks a whole file by the agent's rules before it changes anything"},
	{"internal/fleet/maxmemory", []string{"client/wire"}, "new and running clusters get the same default"},
	{"internal/frames/metadata", []string{"client/wire", "internal/frames/framekeys"}, "programs and agents read metadata by the same rules"},
	{"internal/storage/objectdir", []string{"client/objects", "client/wire"}, "the object commands and ingest name and list objects by the same rules"},
	{"internal/fleet/eachnode", []string{"client/wire"}, "the agent, the command line and apply choose the same names"},
	{"internal/storage/objecttar", []string{"client/objects", "client/wire"}, "the agent writes what the command line reads"},
	{"internal/storage/prefetch", []string{"client/objects"}, "the API asks for what the object stores do"},
	{"internal/video/demand", nil, "it only decides, from what cameras and consumers tell it"},
	{"internal/video/rawjpeg", []string{"client/wire", "internal/video"}, "the API and the command line encode raw frames in the same way"},
	{"internal/video/recording", []string{"client/ingest", "client/objects", "client/wire", "internal/clocks", "internal/video"}, "agents and the command line read recordings by the same rules"},
	{"internal/frames/locality", []string{"client/wire", "internal/frames/groupstore", "internal/frames/metadata", "raftstore/state"}, "it only reads states that others have fetched"},
	{"internal/frames/runs", []string{"client/wire", "internal/frames/clusterpool", "internal/feature", "internal/frames/groupstore", "raftstore/state"}, "it decides about runs, and leaves HTTP to the API"},
	{"internal/fleet/placement", []string{"client/wire", "internal/frames/clusterpool", "internal/feature", "internal/findings", "internal/frames/metadata", "internal/video/recording", "internal/retry", "internal/video", "raftstore/state"}, "the API and the leader place sources by the same rules"},
	{"internal/frames/pattern", []string{"client/wire"}, "the agent and apply refuse the same patterns"},
	{"internal/frames/framekeys", []string{"client/wire"}, "it knows the names of keys, and sends no command"},
	{"internal/frames/framewrite", []string{"client/ingest/images", "client/sharedmem", "client/wire", "internal/frames/framekeys", "internal/frames/groupstore", "internal/frames/metadata", "internal/frames/redismaster", "internal/frames/resp"}, "programs and agents write a frame by the same rules"},
	{"internal/frames/groupstore", []string{"client/wire", "internal/frames/framekeys", "internal/frames/redismaster", "internal/frames/resp"}, "it keeps groups in Redis, whoever asks for them"},
	{"internal/frames/redismaster", []string{"client/redisdial", "client/sentinel", "client/wire", "internal/reach", "internal/frames/resp"}, "it reaches a master, whatever is stored there"},
	{"internal/reach", []string{"client/wire"}, "it tries addresses, whatever listens there"},
	{"internal/frames/resp", []string{"client/wire"}, "it speaks the protocol of Redis"},
	{"internal/storage/leanread", nil, "the API asks for what the object stores do"},
	{"internal/peerauth", nil, "it signs requests, whatever they mean"},
	{"internal/retry", nil, "every package may import it"},
	{"internal/storage/s3client", []string{"client/wire", "internal/textfile"}, "it reaches S3, whatever is stored there"},
	{"internal/textfile", nil, "it reads files, whatever they mean"},
	{"internal/units", nil, "every package may import it"},
	{"internal/storage/sqlconn", nil, "it connects to a database, whatever is stored there"},
	{"internal/storage/tikv", nil, "it queries TiKV and PD, whatever they store"},
	{"internal/yamlfile", nil, "it reads YAML, whatever it means"},
	{"internal/jobs", []string{"client/objects", "client/wire", "internal/storage/bodies", "internal/jobs/jobwire", "internal/jobs/keysource", "internal/storage/objectdir", "raftstore/state"}, "a job uses neither Redis nor the groups, and leaves HTTP to the API"},
	{"internal/video", []string{"client/ingest/images", "client/wire"}, "it decodes video, wherever the frames go"},
	{"internal/storage", []string{"client", "internal/storage/bodies", "internal/buffers", "internal/clocks", "internal/storage/leanread", "internal/storage/prefetch", "internal/storage/sqlconn", "internal/storage/tikv"}, "the client carries it"},
	{"internal", nil, "each folder here has a rule of its own"},
	{"agent/cli", []string{"agent/demo", "client", "internal/destination", "internal/jobs/jobexec", "internal/jobs/jobwire", "internal/fleet/eachnode", "internal/frames/filerun", "internal/findings", "internal/frames/framewrite", "internal/fleet/manifest", "internal/frames/metadata", "internal/storage/objectdir", "internal/storage/objecttar", "internal/video/rawjpeg", "internal/video/recording", "internal/frames/redismaster", "internal/textfile", "internal/video", "internal/yamlfile", "internal/fleet/placement", "internal/reach"}, "it is a client like any other and works from any machine"},
	{"agent/demo", []string{"client", "internal/frames/metadata", "internal/video"}, "it shows what a user's program can do"},
	{"agent", []string{"actors", "client", "cluster", "deploy", "httpapi", "internal/clocks", "internal/peerauth", "internal/atomicfile", "internal/destination", "internal/storage/backup", "internal/storage/buckets", "internal/catchup", "internal/frames/clusterpool", "internal/crashlog", "internal/video/demand", "internal/feature", "internal/findings", "internal/frames/metadata", "internal/storage/objectcache", "internal/video/recording", "internal/storage/sqlconn", "internal/textfile", "internal/storage/tikv", "internal/video", "internal/yamlfile", "raftstore", "internal/fleet/placement", "internal/fleet/maxmemory", "internal/storage"}, "the composition root"},
}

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
		}
	}
}

func checkLayer(t *testing.T, file, folder, path string) {
	to, ours := strings.CutPrefix(path, module)
	if !ours || slices.Contains(anywhere, to) || strings.HasSuffix(file, "_test.go") {
		return
	}
	for _, l := range layers {
		if !isBelow(folder, l.folder) {
			continue
		}
		for _, prefix := range append(l.allowed, l.folder) {
			if isBelow(to, prefix) {
				return
			}
		}
		t.Errorf("%s imports %s, but %s imports only %v: %s", file, to, l.folder, l.allowed, l.reason)
		return
	}
}

// apiBasics lists the packages below httpapi/internal that others there may import, lowest
// first. Every other package there is an area, which only the table of routes imports.
var apiBasics = []string{"web", "control", "activity", "thumbnail", "objectguard"}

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

// sources parses the module's Go files and returns them by relative path. It skips nested
// modules.
func sources(t *testing.T, mode parser.Mode) map[string]*ast.File {
	t.Helper()
	return sourcesIn(t, token.NewFileSet(), mode)
}

func sourcesIn(t *testing.T, fset *token.FileSet, mode parser.Mode) map[string]*ast.File {
	t.Helper()
	const root = "../.."
	files := map[string]*ast.File{}
	err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() && path != root {
			if _, err := os.Stat(filepath.Join(path, "go.mod")); err == nil || d.Name() == ".cache" {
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
