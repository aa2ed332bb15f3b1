package personal

import (
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
	"github.com/framedb/framedb/internal/test/testkit/awstest"
	"github.com/framedb/framedb/internal/test/testkit/s3test"
)

const wordsJob = " words --content-type application/json -- wc -w"

// with returns the same user in a shell with further variables.
func (u *user) with(env ...string) *user {
	other := *u
	other.env = slices.Concat(u.env, env)
	return &other
}

func (u *user) withKeys() *user {
	return u.with("AWS_ACCESS_KEY_ID="+s3test.AccessKey, "AWS_SECRET_ACCESS_KEY="+s3test.SecretKey)
}

// startLake returns a server that has s3://lake/docs/a.txt, and the user with its endpoint.
func (u *user) startLake(text string) (*s3test.Server, *user) {
	lake := s3test.Start(u.t)
	lake.MakeBucket("lake")
	lake.Write("lake", "docs/a.txt", []byte(text))
	return lake, u.with("AWS_ENDPOINT_URL=http://"+lake.Endpoint, "AWS_EC2_METADATA_DISABLED=true")
}

func TestJobOnS3UsesTheProgramsCredentials(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	lake, u := newUser(t, "data").startLake("one two")

	u.withKeys().with("AWS_REGION=eu-west-1").run("job run s3://lake/docs"+wordsJob, 0, "words 1 0 0 1")
	environment, err := os.ReadFile(fmt.Sprintf("/proc/%d/environ", u.agent()))
	agenttest.Must(t, err)
	if strings.Contains(string(environment), s3test.SecretKey) {
		t.Error("the agent has inherited the secret key")
	}

	lake.Write("lake", "docs/b.txt", []byte("one"))
	u.with(awstest.WebIdentity(t)...).run("job run s3://lake/docs/"+wordsJob, 0, "words 2 0 0 1")
	lake.Remove("lake", "docs/b.txt")
	u.withKeys().run("job results s3://lake/docs/ words", 0, "files are gone are left out (1)")

	lake.Write("lake", "odd/", nil)
	lake.Write("lake", "odd/a.txt", nil)
	lake.Write("lake", "odd/b.txt ", nil)
	u.withKeys().run("job run s3://lake/odd/"+wordsJob, 4, "leave them out with the option exclude")
	u.withKeys().run("job run --exclude b.* s3://lake/odd/"+wordsJob, 0, "words 1 0 0 0")

	u.run("job results s3://lake/docs/ words", 0, "no AWS credentials")
	u.run("status --check --addr personal", 0)

	u.run("agent stop", 0)
	u.run("job results s3://lake/docs/ words", 0, `{"key":"a.txt","value":2}`, "no AWS credentials")
	u.run("job list s3://lake/docs/", 0, "words s3://lake/docs/ 1 1 0 0")

	public, elsewhere := u.startLake("one two three")
	public.Publish()
	first := "s3://lake@" + lake.Endpoint + "/docs/"
	elsewhere.run("job status s3://lake/docs/ words", 3, "another endpoint, give "+first)
	elsewhere.run("job run --anonymous s3://lake/docs/"+wordsJob, 0, "words 1 0 0 1")
	elsewhere.run("job results --anonymous s3://lake/docs/ words", 0, `"value":3`)
	elsewhere.run("job results "+first+" words", 0, `"value":2`, "credentials are for "+public.Endpoint)
}

func TestJobOnS3ChecksANewURLOnce(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	lake, u := newUser(t, "data").startLake("one")

	var checks atomic.Int32
	counting := lake.Proxy()
	counting.Fail(func(_ http.ResponseWriter, r *http.Request) bool {
		if limit := r.URL.Query().Get("max-keys"); limit == "1" || limit == "2" {
			checks.Add(1)
		}
		return false
	})

	u.withKeys().with("AWS_ENDPOINT_URL=http://"+counting.Endpoint).run("job run s3://lake/docs"+wordsJob, 0, "words 1 0 0 1")
	if got := checks.Load(); got != 1 {
		t.Errorf("got %d short listings, want 1", got)
	}
}

func TestJobOnS3ExplainsEachMistakeAndCreatesNothing(t *testing.T) {
	if !awstest.Isolated(t) {
		return
	}
	lake, u := newUser(t, "data").startLake("one")
	keys, expired, silent := u.withKeys(), lake.Proxy(), lake.Proxy()
	expired.Fail(func(w http.ResponseWriter, _ *http.Request) bool {
		s3test.Refuse(w, http.StatusBadRequest, "ExpiredToken", "")
		return true
	})
	silent.Fail(func(http.ResponseWriter, *http.Request) bool { panic(http.ErrAbortHandler) })
	secure, ca := lake.ProxyTLS()
	lake.Write("lake", "marked/", nil) // as the console's "Create folder" does

	for _, c := range []struct {
		user         *user
		source, want string
	}{
		{u, "s3://lake/docs/", "no AWS credentials were found: set AWS_PROFILE"},
		{u, "--anonymous s3://lake/docs/", "the bucket is not public"},
		{u, "--anonymous .", "--anonymous is for a public bucket"},
		{keys.with("AWS_ACCESS_KEY_ID=other"), "s3://lake/docs/", "or it has expired: check AWS_PROFILE"},
		{keys.with("AWS_SECRET_ACCESS_KEY=other"), "s3://lake/docs/", "does not match the access key: check AWS_PROFILE"},
		{keys.with("AWS_ENDPOINT_URL=http://" + expired.Endpoint), "s3://lake/docs/", "have expired: log in again"},
		{keys.with("AWS_ENDPOINT_URL=http://" + silent.Endpoint), "s3://lake/docs/", "does not answer: check the network"},
		{keys.with("AWS_ENDPOINT_URL=https://" + lake.Endpoint), "s3://lake/docs/", "begin AWS_ENDPOINT_URL with http://"},
		{keys.with("AWS_ENDPOINT_URL=https://" + secure.Endpoint), "s3://lake/docs/", "set AWS_CA_BUNDLE"},
		{keys.with("AWS_ENDPOINT_URL=https://"+secure.Endpoint, "AWS_CA_BUNDLE="+ca), "s3://pond/", "has no such bucket: check its name"},
		{keys, "s3://lake/doc", "s3://lake/doc/ has no objects: check the prefix"},
		{keys, "s3://lake/marked/", "s3://lake/marked/ has no objects: check the prefix"},
		{keys, "--addr personal s3a://me:" + s3test.SecretKey + "@lake/docs/", "give s3://BUCKET/PREFIX/"},
		{keys, "s3://lake/docs/a.txt", `give s3://lake/docs/, and select "a.txt"`},
		{keys, "s3://lake/docs/*.txt", "a URL takes no pattern"},
		{keys, "s3://me:" + s3test.SecretKey + "@lake/docs/", "without credentials"},
	} {
		out, err := c.user.command("job run " + c.source + wordsJob).CombinedOutput()
		if got := string(out); err == nil || !strings.Contains(got, c.want) || strings.Contains(got, s3test.SecretKey) {
			t.Errorf("got %v: %s, want %q and no secret", err, got, c.want)
		}
	}

	if got := u.run("bucket list -o json --addr personal", 0); got != "[]" {
		t.Errorf("got the buckets %s, want none", got)
	}
}
