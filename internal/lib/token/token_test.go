package token_test

import (
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/token"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

func TestMain(m *testing.M) { testkit.RunAndCheckLeaks(m) }

// tokenServer echoes the body of requests that have the token, and counts all requests.
type tokenServer struct {
	token    string
	requests atomic.Int64
}

func (k *tokenServer) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	k.requests.Add(1)
	body, _ := io.ReadAll(r.Body)
	if r.Header.Get("Authorization") != "Bearer "+k.token {
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	w.Write(body)
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// clientWithToken returns a client that sends the token in a file.
func clientWithToken(t *testing.T, text string) (c *http.Client, path string) {
	t.Helper()
	path = filepath.Join(t.TempDir(), "token")
	write(t, path, text)
	f, err := token.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	c = f.Client(&http.Client{Transport: &http.Transport{}})
	t.Cleanup(c.CloseIdleConnections)
	return c, path
}

func post(t *testing.T, c *http.Client, url string, body io.Reader) (status int, output string) {
	t.Helper()
	res, err := c.Post(url, "text/plain", body)
	if err != nil {
		t.Fatal(err)
	}
	defer res.Body.Close()
	b, err := io.ReadAll(res.Body)
	if err != nil {
		t.Fatal(err)
	}
	return res.StatusCode, string(b)
}

// After a rejection, the client rereads the file and retries if it can replay the body.
func TestTokenIsRereadAfterRejection(t *testing.T) {
	agent := &tokenServer{token: "first"}
	url := proctest.Serve(t, agent).URL
	c, path := clientWithToken(t, "\ufeff\r\nfirst\r\n")
	if status, output := post(t, c, url, strings.NewReader("body")); status != 200 || output != "body" {
		t.Fatalf("%d %q", status, output)
	}
	agent.token = "second"
	agent.requests.Store(0)
	if status, _ := post(t, c, url, strings.NewReader("body")); status != 401 || agent.requests.Load() != 1 {
		t.Errorf("a file that is as it was: %d, asked %d times", status, agent.requests.Load())
	}
	write(t, path, "second")
	if status, output := post(t, c, url, strings.NewReader("body")); status != 200 || output != "body" {
		t.Errorf("after a change: %d %q", status, output)
	}
	agent.token = "third"
	write(t, path, "third")
	once := func() io.Reader { return io.MultiReader(strings.NewReader("body")) }
	if status, _ := post(t, c, url, once()); status != 401 {
		t.Errorf("a body that is gone was sent again: %d", status)
	}
	if status, output := post(t, c, url, once()); status != 200 || output != "body" {
		t.Errorf("the next one: %d %q", status, output)
	}
}

func TestTokenIsNotSentOnRedirect(t *testing.T) {
	elsewhere := &tokenServer{}
	otherURL := proctest.Serve(t, elsewhere).URL
	url := proctest.Serve(t, http.RedirectHandler(otherURL, http.StatusTemporaryRedirect)).URL
	c, _ := clientWithToken(t, "secret")
	_, err := c.Get(url)
	if err == nil || !strings.Contains(err.Error(), "redirect to "+otherURL) || strings.Contains(err.Error(), "secret") {
		t.Errorf("got %v", err)
	}
	if elsewhere.requests.Load() != 0 {
		t.Error("who is redirected to was asked")
	}
}

func TestInvalidTokenFilesAreRefused(t *testing.T) {
	path := filepath.Join(t.TempDir(), "token")
	for _, text := range []string{"", " \n", "name role secret"} {
		write(t, path, text)
		if _, err := token.Open(path); !errors.Is(err, wire.ErrInvalidArgument) || !strings.Contains(err.Error(), path) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", text, err)
		}
	}
	if _, err := token.Open(path + "x"); !errors.Is(err, wire.ErrInvalidArgument) {
		t.Errorf("no file: %v", err)
	}
	if f, err := token.Open(""); f != nil || err != nil {
		t.Errorf("without a path: %v, %v", f, err)
	}
}

func TestTokenInPlaceOfItsFileIsNotShown(t *testing.T) {
	_, err := token.Open(token.Prefix + "SECRET")
	if !errors.Is(err, wire.ErrInvalidArgument) || strings.Contains(err.Error(), "SECRET") {
		t.Errorf("got %v, want a refusal without the token", err)
	}
}
