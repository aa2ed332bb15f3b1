package s3_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7/pkg/lifecycle"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/raftstore/state"
)

const hourMS = 60 * 60 * 1000

// startWithRules returns an admin of the bucket "inbox", whose database is never opened.
func startWithRules(t *testing.T, configure func(*httpapi.Config), rules ...wire.ExpiryRule) user {
	e := &endpoint{api: apitest.StartWith(t, configure)}

	bodies := &wire.Bodies{Node: "n1", Identity: strings.Repeat("a", 16), Expire: rules}
	e.api.Propose(state.CreateStorage{ID: "inbox", Spec: wire.StorageSpec{Exclusive: true, Bodies: bodies}, Password: "of-the-bucket"})
	return e.user(t, "inbox", "")
}

func (u user) wantRules(want string) {
	u.Helper()
	row, err := u.api.Client().PersistentInstance(u.Context(), wire.FrameDBID(u.bucket))
	if got := fmt.Sprint(row.ExpiryRules()); err != nil || got != want {
		u.Errorf("got %s and %v, want %s", got, err, want)
	}
}

func TestLifecycleReadsAndSetsRules(t *testing.T) {
	t.Parallel()
	u := startWithRules(t, func(*httpapi.Config) {},
		wire.ExpiryRule{Folder: "logs/", AgeMS: 36 * hourMS}, wire.ExpiryRule{Folder: "tmp/", AgeMS: hourMS})

	config, err := u.minio.GetBucketLifecycle(t.Context(), "inbox")
	check(t, err)
	if r := config.Rules; len(r) != 1 || r[0].RuleFilter.Prefix != "logs/" || r[0].Expiration.Days != 2 || r[0].Status != "Enabled" {
		t.Fatalf("got %+v, want logs/ with 2 days", r)
	}

	config.Rules = append(config.Rules,
		lifecycle.Rule{ID: "uploads", Status: "Enabled", RuleFilter: lifecycle.Filter{Prefix: "raw/"}, Expiration: lifecycle.Expiration{Days: 7}},
		lifecycle.Rule{ID: "all", Status: "Enabled", Expiration: lifecycle.Expiration{Days: 90}})
	check(t, u.minio.SetBucketLifecycle(t.Context(), "inbox", config))
	u.wantRules("[*=90d logs/=2d raw/=7d tmp/=1h]")

	if got, want := u.expect("200", "GET", "/inbox?lifecycle", "").body, "<ID>all</ID><Filter><Prefix></Prefix>"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %s", got, want)
	}

	u.expect("200", "PUT", "/inbox?lifecycle", configuration("<Prefix>old/</Prefix>"+enabled+week))
	u.wantRules("[old/=7d tmp/=1h]")

	u.expect("204", "DELETE", "/inbox?lifecycle", "")
	u.expect("NoSuchLifecycleConfiguration", "GET", "/inbox?lifecycle", "")
	u.wantRules("[tmp/=1h]")
}

const (
	enabled = "<Status>Enabled</Status>"
	week    = "<Expiration><Days>7</Days></Expiration>"
	inRaw   = "<Filter><Prefix>raw/</Prefix></Filter>"
)

func configuration(rules ...string) string {
	return "<LifecycleConfiguration><Rule>" + strings.Join(rules, "</Rule><Rule>") + "</Rule></LifecycleConfiguration>"
}

func TestLifecycleRefusesWhatItWouldMisread(t *testing.T) {
	t.Parallel()
	u := startWithRules(t, func(*httpapi.Config) {},
		wire.ExpiryRule{Folder: "logs/", AgeMS: 48 * hourMS}, wire.ExpiryRule{Folder: "tmp/", AgeMS: hourMS})

	for _, c := range []struct{ rule, code, remedy string }{
		{"<Filter><Tag><Key>a</Key><Value>b</Value></Tag></Filter>" + enabled + week, "NotImplemented", "only a prefix"},
		{"<Filter><And><Prefix>raw/</Prefix></And></Filter>" + enabled + week, "NotImplemented", "only a prefix"},
		{"<Filter><ObjectSizeGreaterThan>9</ObjectSizeGreaterThan></Filter>" + enabled + week, "NotImplemented", "only a prefix"},
		{inRaw + enabled + week + "<Transition><Days>1</Days></Transition>", "NotImplemented", "only a prefix"},
		{inRaw + enabled + "<Expiration><Date>2030-01-01T00:00:00Z</Date></Expiration>", "NotImplemented", "number of days"},
		{inRaw + "<Status>Disabled</Status>" + week, "NotImplemented", "leave the rule out"},
		{inRaw + week, "MalformedXML", "Enabled"},
		{"<Filter>raw/</Filter>" + enabled + week, "MalformedXML", "Prefix"},
		{inRaw + "<Prefix></Prefix>" + enabled + week, "MalformedXML", "both"},
		{inRaw + inRaw + enabled + week, "MalformedXML", "once"},
		{inRaw + enabled, "InvalidArgument", "positive"},
		{inRaw + enabled + "<Expiration><Days>0</Days></Expiration>", "InvalidArgument", "positive"},
		{inRaw + enabled + "<Expiration><Days>2000000000</Days></Expiration>", "InvalidArgument", "36500 days"},
		{"<Prefix>raw</Prefix>" + enabled + week, "InvalidArgument", "end it with a slash"},
		{"<Prefix>*</Prefix>" + enabled + week, "InvalidArgument", "empty prefix"},
		{"<Prefix>good/</Prefix>" + enabled + week, "InvalidArgument", "give each folder one"},
		{"<Prefix>tmp/</Prefix>" + enabled + week, "InvalidRequest", "bucket update"},
	} {
		got := u.expect(c.code, "PUT", "/inbox?lifecycle", configuration("<Prefix>good/</Prefix>"+enabled+week, c.rule)).body
		if !strings.Contains(got, c.remedy) {
			t.Errorf("%s: got %s, want %q", c.rule, got, c.remedy)
		}
	}

	u.expect("MalformedXML", "PUT", "/inbox?lifecycle", "")
	u.expect("MalformedXML", "PUT", "/inbox?lifecycle", "<LifecycleConfiguration/>")
	u.wantRules("[logs/=2d tmp/=1h]")

	u.api.Propose(state.CreateClusters{Names: []wire.ClusterName{"hot"}, Spec: wire.ClusterSpec{NodeTag: "node-1", Replicas: 1, Quorum: 1}})
	u.expect("NotImplemented", "PUT", "/hot?lifecycle", configuration(inRaw+enabled+week))

	member := &wire.Bodies{Node: "n1", Set: "video", Identity: strings.Repeat("b", 16)}
	u.api.Propose(state.CreateStorage{ID: "video-n1", Spec: wire.StorageSpec{Exclusive: true, Bodies: member}, Password: "of-the-bucket"})
	u.expect("InvalidArgument", "PUT", "/video-n1?lifecycle", configuration(inRaw+enabled+week))
}

func TestLifecycleNeedsAnAdmin(t *testing.T) {
	t.Parallel()
	writer := startWithRules(t, func(cfg *httpapi.Config) { cfg.Tokens = openTokens(t) }, wire.ExpiryRule{Folder: "logs/", AgeMS: 48 * hourMS})

	writer.expect("AccessDenied", "PUT", "/inbox?lifecycle", configuration(inRaw+enabled+week))
	writer.expect("AccessDenied", "DELETE", "/inbox?lifecycle", "")
	if got := writer.expect("200", "GET", "/inbox?lifecycle", "").body; !strings.Contains(got, "logs/") || strings.Contains(got, "raw/") {
		t.Errorf("got %s, want only the rule for logs/", got)
	}
}
