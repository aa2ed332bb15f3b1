package peerauth

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/framedb/framedb/client/wire"
)

type admittedKey struct{}

// CallerOf reports whether r has come from an agent. caller is nil unless the agent has forwarded it for somebody.
func CallerOf(r *http.Request) (caller *Caller, isFromAgent bool) {
	caller, isFromAgent = r.Context().Value(admittedKey{}).(*Caller)
	return caller, isFromAgent
}

// Admit checks the proof of each request that has one, and notes the result for [CallerOf]. It answers a wrong or
// expired proof with ErrUnauthorized. Requests without a proof pass unchanged.
func (p *Prover) Admit(next http.Handler) http.Handler {
	if p == nil {
		return next
	}

	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header[headerProof] == nil {
			next.ServeHTTP(w, r)
			return
		}

		var c claims
		proof := r.Header.Get(headerProof)
		switch {
		case !p.unseal(requestSubject(r), proof, &c):
			refuse(w, "the agents have different secrets: give all of them the same secret_file")
		case !c.isCurrent(p.now()):
			w.Header().Set(headerClock, p.seal(clockSubject(proof), p.now().Unix()))
			refuse(w, "the proof of the request has expired: retry, and check the clocks of the agents")
		case c.Body != nil && c.Body.Size != r.ContentLength:
			refuse(w, errOtherBody.Error())
		default:
			next.ServeHTTP(w, admitted(r, &c))
		}
	})
}

// isCurrent also refuses a proof from a clock that is far ahead, which would stay valid for long.
func (c *claims) isCurrent(now time.Time) bool {
	left := time.Unix(c.Expires, 0).Sub(now)
	return left > 0 && left <= 2*lifetime
}

func refuse(w http.ResponseWriter, reason string) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Connection", "close") // or the server would first wait for the body
	w.WriteHeader(http.StatusUnauthorized)
	_ = json.NewEncoder(w).Encode(wire.FailureOf(wire.Errorf(wire.CodeUnauthorized, "%s", reason))) // the sender may be gone
}

func admitted(r *http.Request, c *claims) *http.Request {
	r = r.WithContext(context.WithValue(r.Context(), admittedKey{}, c.Caller))
	if c.Body != nil && c.Body.Size > 0 {
		r.Body = &checkedBody{ReadCloser: r.Body, want: c.Body.SHA256}
	}
	return r
}

var errOtherBody = errors.New("the body is not the one that the agent has sent")

// checkedBody yields no byte before the whole body has matched its digest. It begins at the first Read, so the
// handler's deadline applies. The proof has fixed the size.
type checkedBody struct {
	io.ReadCloser
	want []byte

	checked *bytes.Reader
	err     error
}

func (b *checkedBody) Read(p []byte) (int, error) {
	if b.checked == nil {
		var all []byte
		all, b.err = io.ReadAll(b.ReadCloser)
		if got := sha256.Sum256(all); b.err == nil && !bytes.Equal(got[:], b.want) {
			b.err = errOtherBody
		}
		b.checked = bytes.NewReader(all)
	}

	if b.err != nil {
		return 0, b.err
	}
	return b.checked.Read(p)
}
