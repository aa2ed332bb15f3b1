package peerauth

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"
)

// prover returns a Prover whose clock is ahead.
func prover(t testing.TB, secret string, ahead time.Duration) *Prover {
	p := NewProver(parse(t, secret))
	p.now = func() time.Time { return time.Now().Add(ahead) }
	return p
}

// describe answers with what a handler learns of a request.
func describe(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		w.WriteHeader(http.StatusBadRequest)
	}

	caller, isFromAgent := CallerOf(r)
	named, _ := json.Marshal(caller)
	fmt.Fprintf(w, "%v %s %s", isFromAgent, named, body)
}

func command(body string) *http.Request {
	r, _ := http.NewRequest(http.MethodPost, "http://agent/move?local", strings.NewReader(body))
	return r
}

func TestProofCoversTheWholeRequest(t *testing.T) {
	original := command("to n2")
	OnBehalfOf(original, Caller{Name: "ada", Role: "reader", Patterns: &Patterns{Instances: []string{"a*"}}})
	proof, err := prover(t, ours, 0).prove(original)
	if err != nil {
		t.Fatal(err)
	}

	_, mac, _ := strings.Cut(proof, ".")
	asAdmin, _, _ := strings.Cut(prover(t, theirs, 0).seal("", claims{Expires: time.Now().Add(lifetime).Unix()}), ".")

	for _, c := range []struct {
		name     string
		receiver *Prover
		change   func(*http.Request)
		status   int
	}{
		{"unchanged", prover(t, ours, 0), func(*http.Request) {}, 200},
		{"another secret", prover(t, theirs, 0), func(*http.Request) {}, 401},
		{"replayed later", prover(t, ours, lifetime), func(*http.Request) {}, 401},
		{"valid for too long", prover(t, ours, -time.Hour), func(*http.Request) {}, 401},
		{"another method", prover(t, ours, 0), func(r *http.Request) { r.Method = http.MethodDelete }, 401},
		{"another query", prover(t, ours, 0), func(r *http.Request) { r.URL.RawQuery = "" }, 401},
		{"another caller", prover(t, ours, 0), func(r *http.Request) { r.Header.Set(headerProof, asAdmin+"."+mac) }, 401},
		{"a longer body", prover(t, ours, 0), func(r *http.Request) { r.ContentLength++ }, 401},
		{"another body", prover(t, ours, 0), func(r *http.Request) { r.Body = command("to n3").Body }, 400},
	} {
		r, w := command("to n2"), httptest.NewRecorder()
		r.Header.Set(headerProof, proof)
		c.change(r)
		c.receiver.Admit(http.HandlerFunc(describe)).ServeHTTP(w, r)

		got := w.Body.String()
		if w.Code != c.status || strings.Contains(got, "to n3") {
			t.Errorf("%s: got %d %s, want %d", c.name, w.Code, got, c.status)
		}
		if want := `true {"name":"ada","role":"reader","patterns":{"instances":["a*"]}} to n2`; c.status == 200 && got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}

func TestTransportReachesAnAgentWithAnotherClock(t *testing.T) {
	for _, ahead := range []time.Duration{0, 400 * 24 * time.Hour, -time.Hour} {
		server := httptest.NewServer(prover(t, ours, ahead).Admit(http.HandlerFunc(describe)))
		defer server.Close()

		post := func(p *Prover, body io.Reader) string {
			client := http.Client{Transport: &Transport{Prover: p, Next: &http.Transport{DisableKeepAlives: true}}}
			res, err := client.Post(server.URL, "", body)
			if err != nil {
				t.Fatal(err)
			}
			defer res.Body.Close()
			text, _ := io.ReadAll(res.Body)
			return string(text)
		}

		if got := post(prover(t, ours, 0), strings.NewReader("command")); got != "true null command" {
			t.Errorf("%v ahead: got %s, want the command at the first call", ahead, got)
		}

		sender := prover(t, ours, 0)
		post(sender, io.MultiReader())
		if got := post(sender, io.MultiReader(strings.NewReader("stream"))); got != "true null stream" {
			t.Errorf("%v ahead: got %s, want the stream at the second call", ahead, got)
		}

		if got := post(nil, nil); got != "false null " {
			t.Errorf("got %s without a proof, want no agent", got)
		}
	}
}

func TestProverIgnoresAForgedClock(t *testing.T) {
	res := &http.Response{StatusCode: http.StatusUnauthorized, Header: http.Header{}}
	for _, forged := range []string{prover(t, theirs, 0).seal(clockSubject("proof"), 1), prover(t, ours, 0).seal(clockSubject("earlier"), 1)} {
		res.Header.Set(headerClock, forged)
		if prover(t, ours, 0).learnClock("agent", "proof", res) {
			t.Errorf("got the time of %s, want it ignored", forged)
		}
	}
}

func TestSealRoundTrips(t *testing.T) {
	p := prover(t, ours, 0)
	rapid.Check(t, func(t *rapid.T) {
		want := claims{Caller: &Caller{Name: rapid.String().Draw(t, "name")}, Expires: rapid.Int64().Draw(t, "expires")}
		subject := rapid.String().Draw(t, "subject")
		sealed := p.seal(subject, want)

		var got claims
		if !p.unseal(subject, sealed, &got) || !reflect.DeepEqual(got, want) {
			t.Fatalf("got %+v, want %+v", got, want)
		}
		if p.unseal(subject+"x", sealed, &got) {
			t.Fatal("got the claims for another subject, want a refusal")
		}
	})
}

func FuzzUnseal(f *testing.F) {
	p := prover(f, ours, 0)
	genuine := p.seal("subject", claims{Expires: 1})
	for _, seed := range []string{"", ".", genuine, genuine + ".", "e30." + p.mac("other", "e30")} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, sealed string) {
		if got, want := p.unseal("subject", sealed, &claims{}), sealed == genuine; got != want {
			t.Errorf("got %v for %q, want %v", got, sealed, want)
		}
	})
}
