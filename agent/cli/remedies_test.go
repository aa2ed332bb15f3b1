package cli

import (
	"path/filepath"
	"reflect"
	"testing"

	"github.com/framedb/framedb/agent/cli/clitest"
	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/raftstore/state"
)

// remedyFixture runs the commands that the product prints. Its nodes n1 to n3 are alive, and n4 is down.
type remedyFixture struct {
	jobFixture
	client    *client.Client
	hasTokens bool
}

func TestRemediesRunAsPrinted(t *testing.T) {
	testkit.Slow(t)
	for name, hasTokens := range map[string]bool{"without tokens": false, "with tokens": true} {
		t.Run(name, func(t *testing.T) {
			fx := newRemedyFixture(t, hasTokens)
			for _, step := range []struct {
				name string
				run  func(remedyFixture)
			}{
				{"moved link", testRemedyOfAMovedLink}, {"replaced origin", testRemedyOfAReplacedOrigin},
				{"left out", testRemedyOfFilesThatAreLeftOut}, {"link's node", testRemedyOfALinksNode},
				{"dropped pattern", testRemedyOfADroppedPattern}, {"link of a set", testRemedyOfALinkOfASet},
				{"jobs", testRemediesOfJobs}, {"addresses", testRemedyOfADeadAddress}, {"buckets", testRemediesOfBuckets},
				{"clusters", testRemediesOfClusters}, {"sources", testRemediesOfSources}, {"nodes", testRemediesOfNodes},
				{"unsafe settings", testRemediesOfUnsafeSettings},
			} {
				t.Run(step.name, func(t *testing.T) {
					fx.T = t
					step.run(fx)
				})
			}
		})
	}
}

func newRemedyFixture(t *testing.T, hasTokens bool) remedyFixture {
	site := []wire.NodeTag{"site", "node-1"}
	members := []wire.Member{
		{Name: "n1", Alive: true, Tags: site}, {Name: "n2", Alive: true, Tags: site}, {Name: "n3", Alive: true, Tags: site}, {Name: "n4"},
	}

	fx := remedyFixture{hasTokens: hasTokens}
	fx.jobFixture = newJobFixture(t, func(cfg *httpapi.Config) {
		cfg.Driver, cfg.Findings = "process", cfg.Buckets.Links().Findings
		cfg.Members = func() []wire.Member { return members }
		if !hasTokens {
			return
		}

		file := clitest.Write(t, filepath.Join(t.TempDir(), "tokens"), []byte("ada admin admin-0123456789\nwalt writer writer-0123456789\n"))
		var err error
		if cfg.Tokens, err = web.OpenTokens(web.Policy{File: file}, cfg.Logger); err != nil {
			t.Fatal(err)
		}
	})

	for _, m := range members {
		fx.api.Propose(state.RegisterNode{Node: wire.Node{Name: m.Name, Tags: m.Tags}})
	}
	if hasTokens {
		fx.useToken("admin")
	}
	fx.addr, fx.client = fx.api.URL, fx.api.Client()
	return fx
}

// useToken holds until the end of the present test.
func (fx remedyFixture) useToken(role string) {
	fx.Setenv(client.EnvTokenFile, clitest.Write(fx.T, filepath.Join(fx.TempDir(), "token"), []byte(role+"-0123456789")))
}

func (fx remedyFixture) output(code int, args ...string) string {
	fx.Helper()
	out, got := fx.executeArgs(fx.Context(), args)
	if got != code {
		fx.Fatalf("%q: got exit code %d, want %d:\n%s", args, got, code, out)
	}
	return out
}

// follow runs the remedy in a text, which must succeed.
func (fx remedyFixture) follow(text, start string, fill ...string) string {
	fx.Helper()
	return fx.output(command.ExitOK, testkit.RemedyArgs(fx.T, text, start, fill...)...)
}

// begin runs a remedy that would wait for an owner's work, which this API never does.
func (fx remedyFixture) begin(text, start string, fill ...string) {
	fx.Helper()
	fx.output(command.ExitUnavailable, append(testkit.RemedyArgs(fx.T, text, start, fill...), "--wait", "1ms")...)
}

func (fx remedyFixture) status() string { return fx.output(command.ExitOK, "status", "--all") }

func (fx remedyFixture) must(err error) {
	fx.Helper()
	if err != nil {
		fx.Fatal(err)
	}
}

func (fx remedyFixture) wantEqual(got, want any) {
	fx.Helper()
	if !reflect.DeepEqual(got, want) {
		fx.Errorf("got %+v, want %+v", got, want)
	}
}

func (fx remedyFixture) instance(id wire.FrameDBID) wire.PersistentInstance {
	fx.Helper()
	p, err := fx.client.PersistentInstance(fx.Context(), id)
	fx.must(err)
	return p
}

func (fx remedyFixture) clusterSpec(name wire.ClusterName) wire.ClusterSpec {
	fx.Helper()
	c, err := fx.client.Cluster(fx.Context(), name)
	fx.must(err)
	return c.ClusterSpec
}
