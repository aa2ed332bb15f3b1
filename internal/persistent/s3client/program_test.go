package s3client

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestProgramFollowsOneRedirectToAnotherRegion(t *testing.T) {
	for want, regions := range map[string][]string{
		"than eu-west-2: set AWS_REGION to eu-west-3": {"eu-west-2", "eu-west-3"},
		"has moved": {"eu-west-1"},
	} {
		var requests atomic.Int64
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if i := int(requests.Add(1)) - 1; i < len(regions) {
				w.Header().Set("X-Amz-Bucket-Region", regions[i])
			}
			s3test.Refuse(w, http.StatusMovedPermanently, "PermanentRedirect", "has moved")
		}))
		defer server.Close()

		program := Program{Server: awschain.Server{Endpoint: server.Listener.Addr().String(), Region: "eu-west-1", Insecure: true}, Bucket: "lake"}
		_, err := program.OpenReader(t.Context(), "", 1)
		if got := int(requests.Load()); got != len(regions) || !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got %v after %d requests, want %q after %d", err, got, want, len(regions))
		}
	}
}
