package cli

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// newLink links a directory under names that a shell would take apart. The link ends with the test.
func (fx remedyFixture) newLink() wire.LinkSpec {
	spec := wire.LinkSpec{
		Folder: "Ann's $photos (1)/", Origin: filepath.Join(fx.TempDir(), "my files"), Node: "n1", Shared: true,
		Exclude: []string{"private", "*.tmp"},
	}
	fx.must(os.MkdirAll(filepath.Join(spec.Origin, "private"), 0o700))
	clitest.Write(fx.T, filepath.Join(spec.Origin, "public.txt"), []byte("public"))
	clitest.Write(fx.T, filepath.Join(spec.Origin, "private", "pay.txt"), []byte("private"))

	fx.output(command.ExitOK, "bucket", "link", "corpus/"+spec.Folder, spec.Origin, "--shared", "--exclude", "private", "--exclude", "*.tmp")
	fx.T.Cleanup(func() { fx.api.Propose(state.RemoveLink{Bucket: "corpus", Folder: spec.Folder}) })
	return spec
}

func (fx remedyFixture) wantLink(bucket wire.FrameDBID, want wire.LinkSpec) {
	fx.Helper()
	fx.wantEqual(fx.instance(bucket).Links[0].LinkSpec, want)
}

func testRemedyOfAMovedLink(fx remedyFixture) {
	spec := fx.newLink()
	fx.must(os.Rename(spec.Origin, spec.Origin+" moved"))
	spec.Origin += " moved"
	fx.output(command.ExitUnavailable, "bucket", "scan", "corpus")

	fx.follow(fx.status(), "framedb bucket link", "ORIGIN", spec.Origin)
	fx.wantLink("corpus", spec)
	fx.run("bucket list", command.ExitOK, "ready", `private '\*.tmp'`)
	fx.output(command.ExitNotFound, "object", "stat", "corpus/"+spec.Folder+"private/pay.txt")
}

func testRemedyOfAReplacedOrigin(fx remedyFixture) {
	spec := fx.newLink()
	fx.must(os.Rename(spec.Origin, spec.Origin+" former"))
	fx.must(os.Mkdir(spec.Origin, 0o700))
	refusal := fx.output(command.ExitUnavailable, "bucket", "scan", "corpus")

	if fx.hasTokens {
		fx.useToken("writer")
		fx.output(command.ExitFailed, testkit.RemedyArgs(fx.T, refusal, "framedb bucket scan")...)
		fx.useToken("admin")
	}

	fx.follow(refusal, "framedb bucket scan")
	fx.run("bucket scan corpus", command.ExitOK, "has 0 files")
	fx.wantLink("corpus", spec)
}

func testRemedyOfFilesThatAreLeftOut(fx remedyFixture) {
	spec := fx.newLink()

	clitest.Write(fx.T, filepath.Join(spec.Origin, "scan-\xff"), []byte("no key"))
	fx.follow(fx.output(command.ExitOK, "bucket", "scan", "corpus"), "framedb bucket link", "PATTERN", "scan-*")

	clitest.Write(fx.T, filepath.Join(spec.Origin, "job-\xff"), []byte("no key"))
	job := []string{"job", "run", "corpus/" + spec.Folder, "linked", "--", "cat"}
	fx.follow(fx.output(command.ExitConflict, job...), "framedb bucket link", "PATTERN", "job-*")
	fx.output(command.ExitOK, job...)

	spec.Exclude = append(spec.Exclude, "scan-*", "job-*")
	fx.wantLink("corpus", spec)
}

func testRemedyOfALinksNode(fx remedyFixture) {
	spec := fx.newLink()
	spec.Shared = false // other nodes take over a shared link
	far := spec
	far.Node = "n4"
	refusal := func() string {
		fx.api.Propose(state.PutLink{Bucket: "corpus", Spec: far})
		return fx.output(command.ExitConflict, "node", "remove", "n4")
	}

	fx.follow(refusal(), "framedb bucket unlink")
	fx.wantEqual(len(fx.instance("corpus").Links), 0)

	fx.follow(refusal(), "framedb bucket link", "DIRECTORY", spec.Origin, "NEW", "n1")
	fx.wantLink("corpus", spec)

	refusal()
	fx.follow(fx.output(command.ExitOK, "node", "drain", "n4"), "framedb bucket link", "DIRECTORY", spec.Origin, "NEW", "n1")
	fx.wantLink("corpus", spec)
}

func testRemedyOfADroppedPattern(fx remedyFixture) {
	spec := fx.newLink()
	warning := fx.output(command.ExitOK, "bucket", "link", "corpus/"+spec.Folder, spec.Origin, "--shared", "--exclude", "*.tmp")

	fx.follow(warning, "framedb bucket link")
	slices.Reverse(spec.Exclude)
	fx.wantLink("corpus", spec)

	fx.output(command.ExitOK, "bucket", "link", "corpus/"+spec.Folder, spec.Origin, "--shared")
	fx.wantLink("corpus", spec)

	fx.output(command.ExitOK, "bucket", "link", "corpus/"+spec.Folder, spec.Origin, "--shared", "--exclude", "")
	spec.Exclude = nil
	fx.wantLink("corpus", spec)
}

func testRemedyOfALinkOfASet(fx remedyFixture) {
	fx.api.BucketWith("parts-n1", fx.database, wire.Bodies{Node: "n1", Set: "parts"})
	origin := filepath.Join(fx.TempDir(), "inbox")
	fx.must(os.Mkdir(origin, 0o700))
	fx.output(command.ExitOK, "bucket", "link", "parts/inbox/", origin, "--exclude", "private")

	fx.must(os.Rename(origin, origin+"2"))
	fx.output(command.ExitUnavailable, "bucket", "scan", "parts")
	fx.follow(fx.status(), "framedb bucket link parts/", "ORIGIN", origin+"2")

	fx.wantLink("parts-n1", wire.LinkSpec{Folder: "inbox/", Origin: origin + "2", Node: "n1", Exclude: []string{"private"}})
	fx.wantEqual(fx.instance("parts-n1").Links[0].OfSet, true)
}
