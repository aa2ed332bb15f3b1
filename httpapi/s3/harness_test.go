package s3_test

import (
	"bytes"
	"crypto/rand"
	"encoding/xml"
	"io"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/test/testkit/apitest"
	"github.com/framedb/framedb/internal/test/testkit/mysqltest"
	"github.com/framedb/framedb/internal/test/testkit/redistest"
)

// secretOf returns the token with this name. "ada" is a writer and "bob" a reader. "nat" is a
// narrow writer of "mem", "dan" one of "disk", and "con" a consumer.
func secretOf(name string) string { return "the-secret-token-of-" + name }

// endpoint is an S3 endpoint with tokens, the persistent instance "disk" and the cluster "mem".
type endpoint struct {
	api       *apitest.API
	store     func(wire.FrameDBID) *objects.Store
	auditFile string
}

func openTokens(t *testing.T) *web.Tokens {
	file := filepath.Join(t.TempDir(), "tokens")
	check(t, os.WriteFile(file, []byte("ada writer "+secretOf("ada")+"\nbob reader "+secretOf("bob")), 0o600))
	check(t, os.WriteFile(file+".narrow", []byte("nat writer "+secretOf("nat")+" instances=mem\ndan writer "+secretOf("dan")+" instances=disk\ncon consumer "+secretOf("con")+" sources=*"), 0o600))
	tokens, err := web.OpenTokens(web.Policy{File: file, NarrowFile: file + ".narrow"}, slog.New(slog.DiscardHandler))
	check(t, err)
	return tokens
}

func startEndpoint(t *testing.T) *endpoint {
	e, tokens := &endpoint{auditFile: filepath.Join(t.TempDir(), "audit")}, openTokens(t)
	database, cluster := mysqltest.Start(t), redistest.StartCluster(t, 1)
	e.api = apitest.StartWith(t, func(cfg *httpapi.Config) {
		cfg.Tokens, cfg.AuditFile, e.store = tokens, e.auditFile, cfg.Objects.Store
		cfg.S3Domains, cfg.PageHosts = []string{"S3.example", "disk.s3.localhost", "s3.localhost"}, []string{"frames.example"}
		cfg.S3Origins = []string{"https://label.example"}
	})
	e.api.Persistent("disk", database)
	e.api.Cluster("mem", cluster)
	return e
}

// user is one test's view of a bucket. The test keeps to the keys below dir.
type user struct {
	*testing.T
	*endpoint
	minio       minio.Core
	bucket, dir string
	token       string // the name of the token that signs; empty for none
}

func (e *endpoint) user(t *testing.T, bucket, dir string) user {
	core, err := minio.NewCore(strings.TrimPrefix(e.api.S3URL, "http://"), &minio.Options{
		Creds: credentials.NewStaticV4("ada", secretOf("ada"), ""), TrailingHeaders: true, MaxRetries: 1,
	})
	check(t, err)
	return user{t, e, *core, bucket, dir + "/", "ada"}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func random(n int) []byte {
	data := make([]byte, n)
	rand.Read(data)
	return data
}

type response struct {
	*http.Response
	body string
}

// outcome returns the error code or, without one, the status as three digits.
func (r response) outcome() string {
	var e struct {
		XMLName xml.Name `xml:"Error"`
		Code    string
	}
	if xml.Unmarshal([]byte(r.body), &e) == nil {
		return e.Code
	}
	return r.Status[:3]
}

// send makes a request. A target without a leading slash is below the user's directory.
// Each header is "Name: value", or only a name to leave it out.
func (u user) send(method, target, body string, headers ...string) response {
	u.Helper()
	if !strings.HasPrefix(target, "/") {
		target = "/" + u.bucket + "/" + u.dir + target
	}
	r, err := http.NewRequestWithContext(u.Context(), method, u.api.S3URL+target, strings.NewReader(body))
	check(u.T, err)
	r.Header.Set("X-Amz-Content-Sha256", "UNSIGNED-PAYLOAD")
	r.Header.Set("Accept-Encoding", "identity")
	for _, header := range headers {
		switch name, value, hasValue := strings.Cut(header, ": "); {
		case name == "Host":
			r.Host = value
		case hasValue:
			r.Header.Set(name, value)
		default:
			r.Header.Del(name)
		}
	}
	if u.token != "" {
		r = signer.SignV4(*r, u.token, secretOf(u.token), "", "eu-west-7")
	}
	res, err := http.DefaultClient.Do(r)
	check(u.T, err)
	defer res.Body.Close()
	data, err := io.ReadAll(res.Body)
	check(u.T, err)
	return response{res, string(data)}
}

// expect is like send, and checks the outcome.
func (u user) expect(outcome, method, target, body string, headers ...string) response {
	u.Helper()
	res := u.send(method, target, body, headers...)
	if res.outcome() != outcome {
		u.Errorf("%s %.80s %.80q: got %s %.300s, want %s", method, target, headers, res.Status, res.body, outcome)
	}
	return res
}

// expectObject checks an object's bytes, as FrameDB's own clients read them.
func (u user) expectObject(name string, want []byte) {
	u.Helper()
	got, _, err := u.store(wire.FrameDBID(u.bucket)).ReadAll(u.Context(), objects.Key(u.dir+name), objects.MaxSize)
	if err != nil || !bytes.Equal(got, want) {
		u.Errorf("%s has %.40q, want %.40q: %v", name, got, want, err)
	}
}
