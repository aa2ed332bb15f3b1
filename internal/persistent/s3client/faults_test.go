package s3client_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/s3client"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const bucket = "bodies"

// fixture is a client whose requests pass a proxy. It repeats nothing below Upload.
type fixture struct {
	s3     *s3test.Server
	proxy  *s3test.Proxy
	target s3client.Target
	client *s3client.Client
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{s3: s3test.Start(t)}
	f.s3.MakeBucket(bucket)
	f.proxy = f.s3.Proxy()
	f.target = s3client.Target{
		Name: "s3", Endpoint: f.proxy.Endpoint, Bucket: bucket, Prefix: "site/a", Insecure: true,
		AccessKeyFile: f.s3.AccessKeyFile, SecretKeyFile: f.s3.SecretKeyFile,
	}

	f.connect(t)
	return f
}

func (f *fixture) connect(t *testing.T) {
	var err error
	f.client, err = s3client.New(f.target, 1)
	noError(t, err)
	t.Cleanup(f.client.Close)
}

// upload stores an object, and compares what the server has.
func (f *fixture) upload(t *testing.T, size int, upload s3client.Upload) {
	t.Helper()
	data := testkit.Noise("a", size)
	upload.Key, upload.Source, upload.Size = "key", bytes.NewReader(data), int64(size)

	ctx, cancel := context.WithTimeout(t.Context(), testkit.PollTimeout)
	defer cancel()
	noError(t, f.client.Upload(ctx, upload))

	if got := f.s3.Read(bucket, "key"); !bytes.Equal(got, data) {
		t.Errorf("got %d other bytes, want the %d that were sent", len(got), size)
	}
}

func noError(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantWords(t *testing.T, err error, code wire.Code, words string) {
	t.Helper()
	if wire.CodeOf(err) != code || !strings.Contains(fmt.Sprint(err), words) {
		t.Errorf("got %v, want the code %q and the words %q", err, code, words)
	}
}

// once returns a fault for the first request that matches.
func once(matches func(*http.Request) bool, answer http.HandlerFunc) s3test.Fault {
	var isDone atomic.Bool
	return func(w http.ResponseWriter, r *http.Request) bool {
		fails := matches(r) && !isDone.Swap(true)
		if fails {
			answer(w, r)
		}
		return fails
	}
}

func refusal(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		if code == "" {
			w.WriteHeader(status)
		} else {
			s3test.Refuse(w, status, code, "")
		}
	}
}

func isPut(r *http.Request) bool { return r.Method == http.MethodPut }

func isCompletion(r *http.Request) bool {
	return r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
}

func TestUploadRepeatsWhatMayPass(t *testing.T) {
	t.Parallel()
	for name, answer := range map[string]http.HandlerFunc{
		"RequestTimeout": refusal(400, "RequestTimeout"),
		"IncompleteBody": refusal(400, "IncompleteBody"),
		"Throttling":     refusal(400, "Throttling"),
		"408":            refusal(408, ""),
		"499":            refusal(499, ""),
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.proxy.Fail(once(isPut, answer))

			// A timeout comes late, so the patience must begin with the failure.
			f.upload(t, 100, s3client.Upload{Patience: time.Nanosecond})
		})
	}
}

func TestUploadSurvivesItsCompletion(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	blanks := func(w http.ResponseWriter) {
		io.WriteString(w, "  ")
		http.NewResponseController(w).Flush()
	}

	for name, answer := range map[string]func(*fixture, http.ResponseWriter, *http.Request){
		"the answer is lost": func(f *fixture, _ http.ResponseWriter, r *http.Request) {
			f.proxy.Pass(r)
			panic(http.ErrAbortHandler)
		},
		"only blanks": func(_ *fixture, w http.ResponseWriter, _ *http.Request) { blanks(w) },
		"an error after blanks": func(_ *fixture, w http.ResponseWriter, _ *http.Request) {
			blanks(w)
			io.WriteString(w, "<Error><Code>ServiceUnavailable</Code></Error>")
		},
		"the first attempt is still at work": func(_ *fixture, w http.ResponseWriter, _ *http.Request) {
			s3test.Refuse(w, 404, "NoSuchUpload", "")
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			f.proxy.Fail(once(isCompletion, func(w http.ResponseWriter, r *http.Request) { answer(f, w, r) }))
			f.upload(t, s3client.PartSize+1, s3client.Upload{Patience: time.Second})
		})
	}
}

func TestUploadReportsProgressDuringALongCompletion(t *testing.T) {
	testkit.Slow(t)
	t.Parallel()
	f := newFixture(t)

	var signs atomic.Int64
	f.proxy.Fail(func(_ http.ResponseWriter, r *http.Request) bool {
		if isCompletion(r) {
			before := signs.Load()
			for signs.Load() == before && retry.Sleep(t.Context(), 10*time.Millisecond) {
			}
		}
		return false
	})
	f.upload(t, s3client.PartSize+1, s3client.Upload{Progress: func() { signs.Add(1) }})
}

func TestUploadFailsIfItsPartsAreGone(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		if isCompletion(r) {
			s3test.Refuse(w, 404, "NoSuchUpload", "")
		}
		return isCompletion(r)
	})

	f.s3.Write(bucket, "key", []byte("another size"))
	source := bytes.NewReader(make([]byte, s3client.PartSize+1))
	err := f.client.Upload(t.Context(), s3client.Upload{Key: "key", Source: source, Size: -1})
	wantWords(t, err, wire.CodeUnavailable, "does not know the upload")
}

func TestAccessDeniedNamesTheRights(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.proxy.Fail(func(w http.ResponseWriter, _ *http.Request) bool {
		s3test.Refuse(w, 403, "AccessDenied", "")
		return true
	})

	_, err := f.client.ReadSmall(t.Context(), "key", 1)
	wantWords(t, err, wire.CodeForbidden, "s3:ListBucket on the bucket, and s3:GetObject, s3:PutObject, s3:DeleteObject and")

	reader, err := s3client.NewReader(f.target, 1)
	noError(t, err)
	defer reader.Close()
	_, _, err = reader.Stat(t.Context(), "key")
	wantWords(t, err, wire.CodeForbidden, "s3:ListBucket on the bucket, and s3:GetObject on its objects")
}

func TestSessionTokenIsSentAndRenewed(t *testing.T) {
	t.Parallel()
	f := newFixture(t)
	f.target.SessionTokenFile = filepath.Join(t.TempDir(), "token")
	f.connect(t)

	valid := strings.Repeat("long", 300)
	f.proxy.Fail(func(w http.ResponseWriter, r *http.Request) bool {
		isExpired := r.Header.Get("X-Amz-Security-Token") != valid
		if isExpired {
			s3test.Refuse(w, 400, "ExpiredToken", "")
		}
		return isExpired
	})

	noError(t, os.WriteFile(f.target.SessionTokenFile, []byte("old"), 0o600))
	_, err := f.client.ReadSmall(t.Context(), "key", 1)
	wantWords(t, err, wire.CodeForbidden, "session_token_file: the temporary keys have expired")

	noError(t, os.WriteFile(f.target.SessionTokenFile, []byte(valid+"\n"), 0o600))
	f.upload(t, 100, s3client.Upload{})
}
