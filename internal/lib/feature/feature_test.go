package feature_test

import (
	"net/http"
	"testing"

	"github.com/framedb/framedb/internal/lib/feature"
)

func TestDataFormatFollowsFromTheFeatureLevel(t *testing.T) {
	for level, want := range map[feature.Level]int{0: 1, 4: 1, 5: 2, 6: 3, 7: 4, 8: 5, 9: 6, 10: 7, 11: 8, 12: 9, 13: 10, 14: 11, 15: 12, 16: 13, 17: 14, 18: 15} {
		if got := feature.DataFormat(level); got != want {
			t.Errorf("level %d: got format %d, want %d", level, got, want)
		}
	}
}

func TestIsOlderAgentJudgesOnlyAnAgentsAnswer(t *testing.T) {
	announced := http.Header{"Content-Type": {"application/json"}}
	feature.Announce(announced)

	for _, c := range []struct {
		name   string
		status int
		header http.Header
		want   bool
	}{
		{"this version", 200, announced, false},
		{"this version, not ready", 503, announced, false},
		{"a later version", 200, http.Header{"Content-Type": {"application/json"}, "X-Framedb-Data-Format": {"99"}}, false},
		{"an earlier version", 200, http.Header{"Content-Type": {"application/json"}}, true},
		{"an earlier version, not ready", 503, http.Header{"Content-Type": {"application/json"}}, true},
		{"an agent of another deployment", 421, http.Header{"Content-Type": {"application/json"}}, false},
		{"a proxy's error page", 503, http.Header{"Content-Type": {"text/html"}}, false},
	} {
		if got := feature.IsOlderAgent(&http.Response{StatusCode: c.status, Header: c.header}); got != c.want {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}
