package peerauth

import (
	"context"
	"crypto/sha256"
	"io"
	"net/http"
	"time"
)

type onBehalfKey struct{}

// OnBehalfOf makes a [Transport] name the caller in the proof of r. The receiver then allows only what that
// caller may do.
func OnBehalfOf(r *http.Request, caller Caller) {
	*r = *r.WithContext(context.WithValue(r.Context(), onBehalfKey{}, &caller))
}

// Transport adds a proof to each request. The proof covers the body, unless that is a stream without GetBody.
type Transport struct {
	Prover *Prover
	Next   *http.Transport
}

// RoundTrip implements http.RoundTripper. A wrong clock must not separate agents, so it learns the receiver's time
// from a refusal, and sends the request again. It returns the refusal of a stream, whose next attempt succeeds.
func (t *Transport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.Prover == nil {
		return t.Next.RoundTrip(r)
	}

	res, hasOtherClock, err := t.send(r)
	if !hasOtherClock || isStream(r) {
		return res, err
	}
	res.Body.Close()

	res, _, err = t.send(r)
	return res, err
}

// CloseIdleConnections is called by the method of http.Client.
func (t *Transport) CloseIdleConnections() { t.Next.CloseIdleConnections() }

func isStream(r *http.Request) bool {
	return r.GetBody == nil && r.Body != nil && r.Body != http.NoBody
}

// send makes one attempt.
func (t *Transport) send(r *http.Request) (res *http.Response, hasOtherClock bool, err error) {
	proof, err := t.Prover.prove(r)
	if err != nil {
		return nil, false, err
	}

	attempt := r.Clone(r.Context())
	attempt.Header.Set(headerProof, proof)
	if r.GetBody != nil {
		if attempt.Body, err = r.GetBody(); err != nil {
			return nil, false, err
		}
	}

	if res, err = t.Next.RoundTrip(attempt); err != nil {
		return nil, false, err
	}
	return res, t.Prover.learnClock(r.URL.Host, proof, res), nil
}

func (p *Prover) prove(r *http.Request) (proof string, err error) {
	c := claims{Expires: p.timeAt(r.URL.Host).Add(lifetime).Unix()}
	c.Caller, _ = r.Context().Value(onBehalfKey{}).(*Caller)
	if !isStream(r) {
		if c.Body, err = digestOf(r); err != nil {
			return "", err
		}
	}
	return p.seal(requestSubject(r), c), nil
}

func digestOf(r *http.Request) (*digest, error) {
	if r.GetBody == nil {
		return &digest{}, nil
	}

	body, err := r.GetBody()
	if err != nil {
		return nil, err
	}
	defer body.Close()

	hash := sha256.New()
	size, err := io.Copy(hash, body)
	return &digest{Size: size, SHA256: hash.Sum(nil)}, err
}

// timeAt estimates the clock of another agent.
func (p *Prover) timeAt(host string) time.Time {
	if ahead, isKnown := p.ahead.Load(host); isKnown {
		return p.now().Add(ahead.(time.Duration))
	}
	return p.now()
}

// learnClock reports whether the response has the receiver's time, and remembers that.
func (p *Prover) learnClock(host, proof string, res *http.Response) bool {
	var theirs int64
	if res.StatusCode != http.StatusUnauthorized || !p.unseal(clockSubject(proof), res.Header.Get(headerClock), &theirs) {
		return false
	}

	p.ahead.Store(host, time.Unix(theirs, 0).Sub(p.now()))
	return true
}
