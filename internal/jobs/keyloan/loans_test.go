package keyloan

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/persistent/s3url"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestLoanEndsWithItsConnection(t *testing.T) {
	server := s3test.Start(t)
	server.MakeBucket("lake")
	url := s3url.URL{Server: server.Endpoint, Bucket: "lake"}

	var loans Loans
	var serving sync.WaitGroup
	program, agent := net.Pipe()
	serving.Go(func() { loans.Serve(t.Context(), agent, agent) })

	if err := send(program, offer{Caller: "red", URL: url.String(), Server: awschain.Server{Endpoint: server.Endpoint, Insecure: true}}); err != nil {
		t.Fatal(err)
	}

	ctx := caller.With(t.Context(), "red")
	var during s3client.Readers
	keys := awschain.Keys{Access: s3test.AccessKey, Secret: s3test.SecretKey}
	err := answer(t.Context(), program, bufio.NewScanner(program), keys, func() {
		during = loans.Of(ctx, url)
		program.Close()
	})
	serving.Wait()

	if after := loans.Of(ctx, url); len(during) != 1 || after != nil {
		t.Errorf("got %d loans, and %d after %v, want 1 and 0", len(during), len(after), err)
	}
}

func TestLoanServesOnlyItsProgram(t *testing.T) {
	var loans Loans
	url := s3url.URL{Bucket: "lake"}
	for _, lent := range []loan{{url: url, lender: "red"}, {url: url, lender: "blue"}, {lender: "green"}} {
		loans.add(lent)
	}

	for program, want := range map[caller.ID]int{"red": 1, "green": 0, "": 0, caller.Viewer: 2} {
		if got := len(loans.Of(caller.With(t.Context(), program), url)); got != want {
			t.Errorf("%q: got %d loans, want %d", program, got, want)
		}
	}
}

// A program does not answer after Ctrl-Z. The scans of its job wait with its reader.
func TestBorrowerWaitsOnlyOnceForASilentProgram(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var requests bytes.Buffer
		b := &borrower{conn: &requests, replies: make(chan reply, 1)}

		for _, wantWait := range []bool{true, false} {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			_, err := b.keys(ctx)
			if hasWaited := ctx.Err() != nil; hasWaited != wantWait || !s3client.MayBeOfCredentials(err) {
				t.Errorf("got %v and a wait: %v, want an error of credentials and a wait: %v", err, hasWaited, wantWait)
			}
			cancel()
		}

		// Nobody has asked for the second reply.
		b.readReplies(bufio.NewScanner(strings.NewReader(`{"keys":{"access":"late"}}` + "\n{}\n")))

		keys, err := b.keys(t.Context())
		if asked := strings.Count(requests.String(), "\n"); keys.Access != "late" || asked != 1 {
			t.Errorf("got %+v and %v after %d requests, want the late keys after 1", keys, err, asked)
		}
	})
}

func TestLenderNeedsItsUsersOwnAndRecentAgent(t *testing.T) {
	t.Chdir(t.TempDir()) // the path of a socket must be short
	if err := os.Symlink(".", "planted"); err != nil {
		t.Fatal(err)
	}
	listener, err := net.Listen("unix", "agent.sock")
	if err != nil {
		t.Fatal(err)
	}

	var serving sync.WaitGroup
	defer serving.Wait()
	defer listener.Close()
	serving.Go(func() { _ = http.Serve(listener, http.NotFoundHandler()) })

	for dir, want := range map[string]string{".": "too old for a job on S3", "planted": "not a directory of your own"} {
		lender := Lender{socket: filepath.Join(dir, "agent.sock"), offer: offer{Anonymous: true}}
		if _, err := lender.Lend(t.Context()); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: got %v, want %q", dir, err, want)
		}
	}
}
