package keyloan

import (
	"errors"
	"fmt"
	"net/http"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/s3url"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestLoansOfOneGroupStandInForEachOther(t *testing.T) {
	const count = 1001 // two pages
	server := s3test.Start(t)
	server.MakeBucket("lake")
	server.Publish()
	for i := range count {
		server.Write("lake", fmt.Sprintf("%04d", i), []byte("a"))
	}

	expiring := server.Proxy()
	expiring.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		isRefused := r.URL.RawQuery == "" || r.URL.Query().Has("continuation-token")
		if isRefused {
			s3test.Refuse(w, http.StatusBadRequest, "ExpiredToken", "")
		}
		return isRefused
	})

	var loans Loans
	url := s3url.URL{Bucket: "lake"}
	for _, endpoint := range []string{server.Endpoint, expiring.Endpoint} {
		program := s3client.Program{Server: awschain.Server{Endpoint: endpoint, Insecure: true}, Bucket: "lake"}
		reader, err := program.OpenReader(t.Context(), "", 1)
		if err != nil {
			t.Fatal(err)
		}
		defer reader.Close()
		loans.add(loan{url, caller.ID(endpoint), reader})
	}
	ctx := caller.WithGroup(t.Context(), func() []caller.ID { return []caller.ID{caller.ID(server.Endpoint), caller.ID(expiring.Endpoint)} })

	both, listed := loans.Of(ctx, url), 0
	err := both.ListSorted(t.Context(), "", func() {}, func(s3client.Object) error {
		listed++
		return nil
	})
	if err != nil || listed != count {
		t.Errorf("got %d objects and %v, want %d", listed, err, count)
	}
	if _, found, err := both.Stat(t.Context(), "0000"); !found {
		t.Errorf("got %v, want the object", err)
	}

	loans.remove(both[1])
	if _, err := loans.Of(ctx, url).Open(t.Context(), s3client.Section{Key: "0000", Size: 1, Length: 1}); !errors.Is(err, wire.ErrForbidden) {
		t.Errorf("got %v, want the refusal of the remaining loan", err)
	}

	loans.remove(both[0])
	if got := loans.Of(ctx, url); got != nil {
		t.Errorf("got %v, want no loan", got)
	}
}
