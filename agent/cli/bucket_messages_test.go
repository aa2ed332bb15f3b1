package cli

import (
	"strings"
	"testing"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// wantOnlyBuckets is like run, and also refuses the words for other persistent instances.
func (fx bucketFixture) wantOnlyBuckets(line string, code int, patterns ...string) {
	fx.Helper()
	out := fx.run(line, code, patterns...)

	for _, words := range []string{"persistent instance", "framedb storage", "STORAGE"} {
		if strings.Contains(out, words) {
			fx.Errorf("%s: got\n%s\nwant no %q", line, out, words)
		}
	}
}

func TestBucketFailuresSayBucket(t *testing.T) {
	fx := newBucketFixture(t)
	fx.wantOnlyBuckets("bucket create corpus --wait 1ms", 5, "bucket corpus is creating.*framedb bucket info")
	fx.create("recorded")
	fx.create("leaving")
	fx.run("bucket remove leaving --wait 1ms", 5)
	fx.Propose(state.PutIngestion{Source: "gate", Spec: wire.IngestionSpec{Record: &wire.IngestRecord{Instance: "recorded"}}})
	fx.Propose(state.CreateStorage{ID: "three", Password: "secret", Spec: wire.StorageSpec{
		NodeTag: "site", Exclusive: true, Copies: 3, Bodies: &wire.Bodies{Identity: "0123456789abcdef"},
	}})

	for _, verb := range []string{"info", "check", "scan", "repair", "remove", "update --size 1Gi", "move --to n2"} {
		fx.wantOnlyBuckets("bucket "+verb+" nothing", command.ExitNotFound, `bucket "nothing" is unknown; framedb bucket list`)
	}

	for line, want := range map[string]string{
		"bucket create corpus":                  `bucket "corpus" exists already`,
		"cluster create corpus --node-tag site": `bucket "corpus" exists already`,
		"bucket update three --copies 1":        `bucket "three" cannot go back to one copy`,
		"bucket update corpus --external db:1":  `bucket "corpus" has a database of FrameDB's own`,
		"bucket update leaving --size 1Gi":      `bucket "leaving" is being removed`,
		"bucket remove recorded":                `source "gate" is recorded into bucket "recorded"`,
	} {
		fx.wantOnlyBuckets(line+" --wait 1ms", command.ExitConflict, want)
	}
}

func TestBucketCommandsSayThatANameIsACluster(t *testing.T) {
	fx := newBucketFixture(t)
	fx.run("cluster create hot --node-tag site --wait 1ms", 5)

	for _, verb := range []string{"info", "check", "scan", "remove"} {
		fx.run("bucket "+verb+" hot", command.ExitNotFound, `"hot" is a cluster, not a bucket: see framedb cluster info hot`)
	}
}

func TestStatusOfBucketsSaysBucket(t *testing.T) {
	fx := newBucketFixture(t)
	fx.create("corpus")
	fx.create("far --external db:1,db:2")
	fx.Propose(state.ReportStorage{ID: "corpus", Status: wire.StorageStatus{
		Phase: wire.PhaseDegraded, Reason: "killed", BackupReason: "no room",
	}})
	fx.Propose(state.CreateStorage{ID: "tagless", Password: "secret", Spec: wire.StorageSpec{
		NodeTag: "gone", Exclusive: true, External: &wire.ExternalStorage{Address: "db:3"},
		Bodies: &wire.Bodies{Store: "ceph", Identity: "0123456789abcdef"},
	}})

	fx.wantOnlyBuckets("status", 0, "BUCKET +NODE TAG", "3 buckets", "bucket corpus: killed", "framedb bucket info corpus",
		"the scheduled backups of bucket corpus need attention", "which bucket tagless needs")
}
