//go:build !race

package archtest

import (
	"go/parser"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
)

// levels has the parts of the tree, lowest first. A part imports itself and the parts of lower levels.
// docs/developing.md has the picture.
var levels = [][]string{
	{"internal/lib"},
	{"internal/memory", "internal/persistent"},
	{"internal/routing", "internal/transfer"},
	{"deploy"},
	{"actors", "cluster", "httpapi", "raftstore"},
	{"internal/cameras"},
	{"internal/jobs"},
	{"agent"},
	{"internal/dev", "internal/test"},
}

// wings stand on the store, which builds without them.
var wings = []string{"internal/cameras", "internal/jobs"}

// wingWiring lists the files that connect the wings to the store.
var wingWiring = []string{
	"agent/cameras.go", "agent/jobs.go", "agent/cli/root.go", "httpapi/cameras.go", "httpapi/jobs.go",
}

// shared lists what any level may import: types, tables and frameworks that decide nothing.
var shared = []string{"actors/task", "agent/cli/command", "client", "raftstore/raftterm", "raftstore/state"}

// leaves import even less than their level allows.
var leaves = []struct {
	folder  string
	allowed []string
	reason  string
}{
	{"client/wire", []string{"internal/lib/units"}, "everyone imports it"},
	{"cluster", []string{"client/wire", "internal/lib"}, "gossip knows who is alive and nothing else"},
	{"internal/jobs/schedule", []string{"client/objects", "client/wire", "internal/lib"}, "it only decides, from what it is told"},
	{"raftstore", []string{"client/wire", "internal/lib"}, "it replicates commands, whatever they mean"},
	{"raftstore/state", []string{"client/wire", "internal/lib/glob", "internal/lib/shell", "internal/lib/units"},
		"Apply is a pure function of the log"},
}

// dependency is one import of one file. Our own packages are named by their folders.
type dependency struct {
	file, from, to string
	isOurs         bool
}

func (d dependency) isOfTest() bool { return strings.HasSuffix(d.file, "_test.go") }

func dependencies(t *testing.T) []dependency {
	t.Helper()

	var all []dependency
	for file, tree := range sources(t, parser.ImportsOnly) {
		for _, spec := range tree.Imports {
			to, isOurs := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			all = append(all, dependency{file, path.Dir(file), to, isOurs})
		}
	}
	return all
}

func isBelowAny(folder string, folders []string) bool {
	return slices.ContainsFunc(folders, func(parent string) bool { return isBelow(folder, parent) })
}

// partOf returns the entry of levels that a folder belongs to, and its level. The client has none.
func partOf(folder string) (part string, level int) {
	for level, parts := range levels {
		for _, part := range parts {
			if isBelow(folder, part) {
				return part, level
			}
		}
	}
	return "", -1
}

func TestStoreImportsNoWing(t *testing.T) {
	for _, d := range dependencies(t) {
		mayNameWings := isBelowAny(d.from, wings) || isBelow(d.from, "internal/test")
		if d.isOfTest() || mayNameWings || slices.Contains(wingWiring, d.file) {
			continue
		}

		if isBelowAny(d.to, wings) {
			t.Errorf("%s imports %s, but only %v name a wing: pass it in a Config", d.file, d.to, wingWiring)
		}
	}
}

func TestImportsPointDownwards(t *testing.T) {
	for _, d := range dependencies(t) {
		if !d.isOurs || d.isOfTest() || d.from == "agent/cli/clitest" {
			continue
		}

		for _, leaf := range leaves {
			if isBelow(d.from, leaf.folder) && !isBelow(d.to, leaf.folder) && !isBelowAny(d.to, leaf.allowed) {
				t.Errorf("%s imports %s, but %s imports only %v: %s", d.file, d.to, leaf.folder, leaf.allowed, leaf.reason)
			}
		}

		from, fromLevel := partOf(d.from)
		to, toLevel := partOf(d.to)
		hasOwnRule := isBelow(d.from, "client") || (isBelowAny(d.to, wings) && !isBelowAny(d.from, wings))
		extendsCommands := d.from == "internal/cameras/cli" && d.to == "agent/cli/sources"
		if from != to && toLevel >= fromLevel && !isBelowAny(d.to, shared) && !hasOwnRule && !extendsCommands {
			t.Errorf("%s imports %s, but %s is not below %s: move what both need to a lower level", d.file, d.to, to, from)
		}
	}
}

// carriedBy returns our packages that are compiled into programs that import the client.
func carriedBy(all []dependency) map[string]bool {
	carried := map[string]bool{"client": true}
	for count := 0; count != len(carried); {
		count = len(carried)
		for _, d := range all {
			if d.isOurs && !d.isOfTest() && carried[d.from] {
				carried[d.to] = true
			}
		}
	}
	return carried
}

func TestClientCarriesNothingOfTheAgent(t *testing.T) {
	libraries := []string{
		"github.com/cenkalti/backoff", "github.com/go-sql-driver/mysql", "github.com/redis/go-redis", "github.com/zeebo/xxh3",
		"golang.org/x/sync", "golang.org/x/sys", "golang.org/x/text",
	}
	subjects := slices.Concat(levels[0], levels[1], levels[2], []string{"client"})

	all := dependencies(t)
	carried := carriedBy(all)
	for _, d := range all {
		if !carried[d.from] || d.isOfTest() {
			continue
		}

		host, _, _ := strings.Cut(d.to, "/")
		isStandard := !d.isOurs && !strings.Contains(host, ".")
		if !isStandard && !isBelowAny(d.to, libraries) && !isBelowAny(d.to, subjects) {
			t.Errorf("%s imports %s, which programs must not carry. They carry %v", d.file, d.to, slices.Sorted(maps.Keys(carried)))
		}
	}
}

// go mod tidy adds the modules that these tests import to the go.sum of each program that uses the client.
func TestClientTestsImportNothingOfTheAgent(t *testing.T) {
	heavy := []string{
		"actors", "agent", "cluster", "httpapi", "raftstore", "internal/persistent/buckets",
		"internal/test/testkit/agenttest", "internal/test/testkit/apitest", "internal/test/testkit/buckettest",
		"internal/test/testkit/runtest", "internal/test/testkit/s3test", "internal/test/testkit/storetest",
	}
	const integration = "client/internal/integration"

	all := dependencies(t)
	carried := carriedBy(all)
	for _, d := range all {
		isInPrograms := carried[d.from] || (isBelow(d.from, "client") && d.from != integration)
		if isInPrograms && isBelowAny(d.to, heavy) {
			t.Errorf("%s imports %s, whose modules would enter programs' go.sum: move the test to %s", d.file, d.to, integration)
		}
	}
}

func TestInternalHasOnlyKnownEntries(t *testing.T) {
	entries, err := os.ReadDir("../..")
	if err != nil {
		t.Fatal(err)
	}

	for _, entry := range entries {
		folder := "internal/" + entry.Name()
		if _, level := partOf(folder); level < 0 {
			t.Errorf("%s belongs to no level: put it below one of %v", folder, levels)
		}
	}
}
