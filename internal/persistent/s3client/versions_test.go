package s3client_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

// answerSettings serves a bucket's lifecycle rule, and refuses the settings that are named in denied.
func answerSettings(rule string, denied ...string) s3test.Fault {
	return func(w http.ResponseWriter, r *http.Request) bool {
		for _, setting := range denied {
			if r.URL.Query().Has(setting) {
				s3test.Refuse(w, 403, "AccessDenied", "")
				return true
			}
		}

		switch {
		case !r.URL.Query().Has("lifecycle"):
			return false
		case rule == "":
			s3test.Refuse(w, 404, "NoSuchLifecycleConfiguration", "")
		default:
			fmt.Fprintf(w, "<LifecycleConfiguration><Rule>%s</Rule></LifecycleConfiguration>", rule)
		}
		return true
	}
}

func TestVersionsNeedARuleThatFreesThem(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.client.AskVersions(t.Context())
	if got := f.client.VersionsRemedy(); got != "" {
		t.Errorf("without versioning: got %q, want no remedy", got)
	}
	f.s3.KeepVersions(bucket)

	const on, days = "<Status>Enabled</Status>", "<NoncurrentDays>30</NoncurrentDays>"
	expiry := func(fields string) string {
		return "<NoncurrentVersionExpiration>" + fields + "</NoncurrentVersionExpiration>"
	}
	for rule, frees := range map[string]bool{
		"":                false,
		on + expiry(days): true,
		on + expiry(days) + "<Filter><Prefix>site/</Prefix></Filter>":                     true,
		on + expiry(days) + "<Prefix>site/a/</Prefix>":                                    true,
		on + expiry(days) + "<Filter><Prefix>site/a/x</Prefix></Filter>":                  false,
		on + expiry(days) + "<Filter><Tag><Key>k</Key><Value>v</Value></Tag></Filter>":    false,
		on + expiry(days) + "<Filter><ObjectSizeLessThan>9</ObjectSizeLessThan></Filter>": false,
		on + expiry(days+"<NewerNoncurrentVersions>1</NewerNoncurrentVersions>"):          false,
		on + "<Expiration><Days>1</Days></Expiration>":                                    false,
		"<Status>Disabled</Status>" + expiry(days):                                        false,
	} {
		f.proxy.Fail(answerSettings(rule))
		f.client.AskVersions(t.Context())

		got := f.client.VersionsRemedy()
		if frees != (got == "") || (!frees && !strings.Contains(got, `"Prefix": "site/a/"`)) || strings.Contains(got, "s3:") {
			t.Errorf("%s: got the remedy %q, want one: %v", rule, got, !frees)
		}
	}
}

func TestVersionsShowInADeleteIfTheSettingsAreHidden(t *testing.T) {
	t.Parallel()
	for _, isOn := range []bool{false, true} {
		f := newFixture(t)
		if isOn {
			f.s3.KeepVersions(bucket)
		}
		f.proxy.Fail(answerSettings("", "versioning", "lifecycle"))

		f.s3.Write(bucket, "key", []byte("x"))
		noError(t, f.client.Delete(t.Context(), "key"))
		f.client.AskVersions(t.Context())

		if got := f.client.VersionsRemedy(); strings.Contains(got, "s3:GetLifecycleConfiguration") != isOn {
			t.Errorf("versioning %v: got the remedy %q", isOn, got)
		}
	}
}
