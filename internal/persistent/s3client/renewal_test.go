package s3client

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/awschain"
	"github.com/framedb/framedb/internal/test/testkit/awstest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

func TestKeysAreRenewedBeforeTheirEnd(t *testing.T) {
	for name, c := range map[string]struct {
		life                    time.Duration
		isFromFile, breaks      bool
		seconds, asks, failures int
	}{
		"lasting keys":             {seconds: 100, asks: 1},
		"keys from a file":         {isFromFile: true, seconds: 25, asks: 3},
		"an hour, early":           {life: time.Hour, seconds: 3300, asks: 1},
		"an hour, near to its end": {life: time.Hour, seconds: 3301, asks: 2},
		"brief keys":               {life: 20 * time.Second, seconds: 25, asks: 3},
		"a source that fails":      {life: 8 * time.Second, breaks: true, seconds: 10, asks: 6, failures: 4},
		"expired keys":             {life: -time.Second, seconds: 2, asks: 2, failures: 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			var asks, failures int
			renewed := renewedKeys{source: func(context.Context) (awschain.Keys, error) {
				asks++
				if c.breaks && asks > 1 {
					return awschain.Keys{}, wire.ErrUnavailable
				}

				keys := awschain.Keys{Access: "a", IsFromFile: c.isFromFile}
				if c.life != 0 {
					keys.Expires = time.Now().Add(c.life)
				}
				return keys, nil
			}}

			for range 2 * c.seconds {
				if _, err := renewed.Retrieve(); err != nil {
					failures++
					if c.breaks && wire.CodeOf(err) != wire.CodeUnavailable {
						t.Errorf("%s: got %v, want the source's error", name, err)
					}
				}
				<-time.After(time.Second / 2)
			}
			if asks != c.asks || failures != c.failures {
				t.Errorf("%s: got %d renewals and %d failures, want %d and %d", name, asks, failures, c.asks, c.failures)
			}
		})
	}
}

func TestTargetTakesARoleAndNamesTheBucketsRegion(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	server := s3test.Start(t)
	server.MakeBucket("lake")
	server.Write("lake", "a", []byte("text"))
	awstest.Setenv(t, append(awstest.WebIdentity(t), "AWS_REGION=eu-west-1")...)

	for region, want := range map[string]string{s3test.Region: "text <nil>", "": "than eu-west-1: set region to " + s3test.Region} {
		c, err := New(Target{Name: "lake", Endpoint: server.Endpoint, Bucket: "lake", Insecure: true, Credentials: "aws", Region: region}, 1)
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()

		data, err := c.ReadSmall(t.Context(), "a", 10)
		if got := fmt.Sprintf("%s %v", data, err); !strings.Contains(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTargetHasOneSourceOfKeys(t *testing.T) {
	for _, target := range []Target{{Credentials: "gcp"}, {Credentials: "aws", Anonymous: true}, {Credentials: "aws", SessionTokenFile: "/token"}} {
		target.Name, target.Endpoint, target.Bucket = "lake", "127.0.0.1", "lake"
		if err := target.Validate(); err == nil || wire.AsError(err).Field != "credentials" {
			t.Errorf("%+v: got %v, want an error for the field credentials", target, err)
		}
	}
}
