//go:build !race

package archtest

import (
	"go/parser"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// The entries of internal/. docs/developing.md has their picture.
var (
	subjects = []string{"internal/storage", "internal/video", "internal/jobs", "internal/frames", "internal/fleet"}
	// basics belong to no subject.
	basics = []string{
		"internal/disk", "internal/peers", "internal/replication", "internal/text",
		"internal/buffers", "internal/crashlog", "internal/feature", "internal/findings", "internal/images", "internal/personal",
		"internal/predictions", "internal/retry", "internal/samedb",
	}
	testFolders = []string{"internal/archtest", "internal/bench", "internal/dev", "internal/soak", "internal/systemtest", "internal/testkit"}
)

const agentParts = "internal/agentparts"

// anywhere lists what every package may import, because it imports none of ours.
var anywhere = []string{"internal/text/glob", "internal/retry", "internal/text/shell", "internal/text/units"}

// carried lists the internal packages that are compiled into users' programs, where their older
// versions stay in use.
var carried = []string{
	"internal/text/agentaddr", "internal/text/glob",
	"internal/storage/bodies", "internal/storage/groupcommit", "internal/storage/leanread", "internal/storage/listing", "internal/storage/localfile",
	"internal/storage/pool", "internal/storage/prefetch", "internal/storage/sqlconn", "internal/storage/sqlstore",
	"internal/storage/caller", "internal/storage/lag", "internal/storage/unreadable", "internal/storage/objectstream", "internal/storage/tikv",
	"internal/storage/fanout", "internal/storage/localconn",
	"internal/frames/framekeys", "internal/frames/framewrite", "internal/frames/groupstore", "internal/frames/metadata",
	"internal/frames/redismaster", "internal/frames/resp",
	"internal/jobs/jobwire", "internal/jobs/rate",
	"internal/buffers", "internal/feature", "internal/peers/clocks", "internal/peers/deadpeer", "internal/personal", "internal/peers/reach", "internal/peers/serverid", "internal/retry", "internal/text/textfile",
	"internal/replication/replicawait", "internal/text/units",
	"internal/peers/certs", "internal/peers/token", "internal/replication/redisdial", "internal/replication/sentinel",
	"internal/storage/redisstore", "internal/storage/reststore",
	"internal/frames/sharedmem", "internal/frames/tracking", "internal/images",
}

// layer lists the FrameDB packages that a directory tree may import, besides itself.
type layer struct {
	folder  string
	allowed []string
	reason  string
}

// dialing lists the packages with which anyone reaches Redis or an agent.
var dialing = []string{"internal/peers/certs", "internal/peers/token", "internal/replication/redisdial", "internal/replication/sentinel"}

func dialingAnd(folders ...string) []string { return slices.Concat(dialing, folders) }

func basicsAnd(folders ...string) []string { return slices.Concat(basics, folders) }

// layers has a rule for each directory tree. The first match applies.
var layers = []layer{
	{"client/wire", nil, "everyone imports it"},
	{"client", carried, "a program that uses FrameDB must not carry the agent"},
	{"deploy", dialingAnd("client", "internal/replication/appendonly", "internal/disk/atomicfile", "internal/replication/newest", "internal/peers/serverid", "internal/storage/galera", "internal/storage/sqlstore", "internal/storage/startfault", "internal/storage/tikv"),
		"drivers know nothing of who decides"},
	{"internal/replication/newest", []string{"client/wire", "deploy", "internal/replication/appendonly"}, "it chooses a master from what the drivers tell it"},
	{"raftstore/state", []string{"client/wire"}, "Apply is a pure function of the log"},
	{"raftstore", []string{"client/wire", "internal/disk/atomicfile", "internal/peers/raftterm"}, "it replicates commands, whatever they mean"},
	{"cluster", []string{"client/wire"}, "gossip knows who is alive and nothing else"},

	{"internal/replication/sentinel", basicsAnd("client/wire", "internal/frames/resp"), "it only asks Sentinels"},
	{"internal/storage/redisstore", basicsAnd("client", "internal/storage", "internal/frames/redismaster"), "it keeps objects in a cluster's master"},
	{"internal/storage", basicsAnd("client", "raftstore/state"), "it keeps objects, whatever they mean"},
	{"internal/video", basicsAnd("client"), "it decodes and records video, wherever the frames go"},
	{"internal/jobs/schedule", []string{"client/objects", "client/wire"}, "it only decides, from what it is told"},
	{"internal/jobs/notes",
		[]string{"client/wire", "internal/jobs/keysource", "internal/jobs/queue", "internal/jobs/schedule", "internal/storage/caller"},
		"sessions and coordinators both speak it"},
	{"internal/jobs/session",
		basicsAnd("client/objects", "client/wire", "internal/jobs/forms", "internal/jobs/jobwire", "internal/jobs/notes",
			"internal/jobs/queue", "internal/jobs/schedule", "internal/storage/bodies"),
		"it serves a worker, and gets buckets, links and the job's definition as interfaces"},
	{"internal/jobs", basicsAnd("client", "internal/storage", "internal/video", "raftstore/state"),
		"a job uses neither Redis nor the groups"},
	{"internal/frames", basicsAnd("client", "internal/storage/objectdir", "internal/video", "raftstore/state"),
		"frames live in Redis, and know objects only as the input of a run"},
	{"internal/fleet",
		basicsAnd("client", "deploy/kubernetes", "internal/storage", "internal/video", "internal/frames", "internal/jobs/jobwire",
			"raftstore/state"),
		"it decides where the others run, so none of them imports it"},
	{agentParts, slices.Concat(subjects, []string{"client/wire", "internal/peers/peerauth"}), "it only names what the agent hands over"},

	{"internal/testkit/agenttest", dialingAnd("agent/cli", "client", "internal/storage/sqlstore", "internal/testkit"),
		"it runs the framedb command in tests, also in those of package agent"},
	{"internal/testkit/runtest",
		[]string{"actors/groups", "actors/ingest", "client", "httpapi", "internal/frames", "internal/testkit", "raftstore/state"},
		"it serves runs in the tests of the client, which must not carry the drivers"},
	{"internal/testkit", dialingAnd("client", "httpapi", agentParts, "internal/feature", "internal/jobs/jobwire", "internal/peers/serverid", "internal/storage", "raftstore"),
		"only tests import it"},
	{"internal/bench",
		dialingAnd("client", "internal/disk", "internal/storage/pool", "internal/storage/sqlstore", "internal/testkit/s3test",
			"internal/testkit/videotest", "internal/video"),
		"it measures what a user's program sees"},

	{"actors",
		basicsAnd("client", "deploy", agentParts, "internal/storage", "internal/video", "internal/frames", "internal/fleet",
			"raftstore/state"),
		"they get the store as an interface"},
	{"httpapi", slices.Concat(subjects, basicsAnd("client", agentParts, "raftstore/state")),
		"it gets store and actors as interfaces"},
	{"agent/cli/internal/clitest", []string{"agent/cli/internal/command", "client", "internal/testkit"}, "only tests import it"},
	{"agent/cli",
		basicsAnd("agent/demo", "client", "internal/storage/objectdir", "internal/storage/objecttar", "internal/video",
			"internal/storage/objectstream", "internal/jobs/jobexec", "internal/jobs/jobwire", "internal/jobs/resultcsv",
			"internal/storage/caller", "internal/storage/keyloan", "internal/storage/reststore", "internal/storage/s3url",
			"internal/storage/backup", "internal/storage/bodies", "internal/frames", "internal/fleet"),
		"it is a client like any other and works from any machine"},
	{"agent/demo", []string{"client", "internal/frames/metadata", "internal/video"}, "it shows what a user's program can do"},
	{"agent", slices.Concat(subjects, basicsAnd("actors", "client", "cluster", "deploy", "httpapi", agentParts, "raftstore")),
		"the composition root"},
}

// layerOf returns the rule of a directory.
func layerOf(folder string) layer {
	for _, l := range layers {
		if isBelow(folder, l.folder) {
			return l
		}
	}
	return layer{folder, basicsAnd("client/wire"), "it belongs to no subject, so all of them may import it"}
}

func isBelowAny(path string, folders []string) bool {
	return slices.ContainsFunc(folders, func(folder string) bool { return isBelow(path, folder) })
}

func checkLayer(t *testing.T, file, folder, path string) {
	to, ours := strings.CutPrefix(path, module)
	if !ours || slices.Contains(anywhere, to) || strings.HasSuffix(file, "_test.go") {
		return
	}

	l := layerOf(folder)
	if !isBelow(to, l.folder) && !isBelowAny(to, l.allowed) {
		t.Errorf("%s imports %s, but %s imports only %v: %s", file, to, l.folder, l.allowed, l.reason)
	}
}

// A subject has packages on both sides of the client, so its own rule cannot keep the agent out of programs.
func TestClientCarriesNothingOfTheAgent(t *testing.T) {
	for file, tree := range sources(t, parser.ImportsOnly) {
		folder := filepath.ToSlash(filepath.Dir(file))
		if !slices.Contains(carried, folder) || strings.HasSuffix(file, "_test.go") {
			continue
		}

		for _, spec := range tree.Imports {
			to, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if ours && !isBelow(to, "client") && !slices.Contains(carried, to) {
				t.Errorf("%s imports %s, which programs do not carry: move that code above the client", file, to)
			}
		}
	}
}

// go mod tidy adds the modules that these tests import to the go.sum of each program that uses the client.
func TestClientTestsImportNothingOfTheAgent(t *testing.T) {
	heavy := []string{
		"actors", "agent", "cluster", "httpapi", "raftstore", "internal/storage/buckets",
		"internal/testkit/agenttest", "internal/testkit/apitest", "internal/testkit/buckettest",
		"internal/testkit/runtest", "internal/testkit/s3test", "internal/testkit/storetest",
	}
	const integration = "client/internal/integration"

	for file, tree := range sources(t, parser.ImportsOnly) {
		folder := filepath.ToSlash(filepath.Dir(file))
		isInPrograms := slices.Contains(carried, folder) || (isBelow(folder, "client") && folder != integration)
		if !isInPrograms {
			continue
		}

		for _, spec := range tree.Imports {
			to, ours := strings.CutPrefix(strings.Trim(spec.Path.Value, `"`), module)
			if ours && isBelowAny(to, heavy) {
				t.Errorf("%s imports %s, whose modules would enter programs' go.sum: move the test to %s", file, to, integration)
			}
		}
	}
}

func TestInternalHasOnlyKnownEntries(t *testing.T) {
	entries, err := os.ReadDir("..")
	if err != nil {
		t.Fatal(err)
	}

	known := slices.Concat(subjects, basics, testFolders, []string{agentParts})
	for _, entry := range entries {
		if folder := "internal/" + entry.Name(); !slices.Contains(known, folder) {
			t.Errorf("%s belongs to no subject: put it below one of %v", folder, subjects)
		}
	}
}
