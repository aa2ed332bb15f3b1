// Package peerauth authenticates the requests that agents send to each other's REST API.
//
// An agent proves that it has the deployment's password, so it does not depend on the API
// tokens, which differ between nodes after a mistake and during a rotation. It sends a token
// too, because agents before data format 4 accept nothing else.
package peerauth

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"net/http"
	"slices"
	"sync"
)

const (
	// headerProof has one value for each password that the sender accepts.
	headerProof = "X-Framedb-Agent"
	// HeaderUnknownToken marks a response for which only the proof was valid.
	HeaderUnknownToken = "X-Framedb-Unknown-Token"
	// maxTokens bounds the attempts of one request.
	maxTokens = 8
)

// Passwords returns the passwords that an agent accepts. There are two during a change.
type Passwords func() []string

// proofs returns the values of headerProof. Each is valid for one method and URL.
func (p Passwords) proofs(r *http.Request) (proofs []string) {
	for _, password := range p() {
		if password != "" {
			mac := hmac.New(sha256.New, []byte(password))
			io.WriteString(mac, "framedb agent\n"+r.Method+"\n"+r.URL.RequestURI())
			proofs = append(proofs, hex.EncodeToString(mac.Sum(nil)))
		}
	}
	return slices.Compact(proofs)
}

// Verify reports whether the sender of r has one of the passwords.
func (p Passwords) Verify(r *http.Request) bool {
	given := r.Header[headerProof]
	return len(given) > 0 && slices.ContainsFunc(p.proofs(r), func(want string) bool {
		return slices.ContainsFunc(given, func(proof string) bool { return hmac.Equal([]byte(proof), []byte(want)) })
	})
}

type tokensKey struct{}

// Offer sets the Authorization header of r to the first of the values. A [Transport] tries the
// others if the agent refuses it.
func Offer(r *http.Request, values []string) {
	if len(values) > 0 {
		*r = *r.WithContext(context.WithValue(r.Context(), tokensKey{}, values))
		r.Header.Set("Authorization", values[0])
	}
}

// Transport adds the proof to each request. It is safe for concurrent use.
type Transport struct {
	Passwords Passwords
	Next      *http.Transport

	accepted sync.Map // the Authorization header that each host took last
}

// RoundTrip implements http.RoundTripper. A request with a body must have GetBody.
func (t *Transport) RoundTrip(r *http.Request) (res *http.Response, err error) {
	values, _ := r.Context().Value(tokensKey{}).([]string)
	if last, known := t.accepted.Load(r.URL.Host); known {
		if i := slices.Index(values, last.(string)); i > 0 {
			values = slices.Concat(values[i:], values[:i])
		}
	}
	for i := 0; ; i++ {
		attempt := r.Clone(r.Context())
		attempt.Header[headerProof] = t.Passwords.proofs(r)
		if i < len(values) {
			attempt.Header.Set("Authorization", values[i])
		}
		if i > 0 && r.GetBody != nil {
			if attempt.Body, err = r.GetBody(); err != nil {
				return nil, err
			}
		}
		if res, err = t.Next.RoundTrip(attempt); err != nil || len(values) < 2 {
			return res, err
		}
		if res.StatusCode != http.StatusUnauthorized || i+1 == min(len(values), maxTokens) {
			t.accepted.Store(r.URL.Host, values[i]) // after a refusal, the next request goes on from here
			return res, nil
		}
		res.Body.Close()
	}
}

// CloseIdleConnections is called by the method of http.Client.
func (t *Transport) CloseIdleConnections() { t.Next.CloseIdleConnections() }
