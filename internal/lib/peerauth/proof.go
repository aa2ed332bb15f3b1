package peerauth

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"sync"
	"time"
)

const (
	// headerProof has a request's claims as JSON, sealed for its method and URL.
	headerProof = "X-Framedb-Agent"
	// headerClock comes with the refusal of an expired proof. It has the receiver's time, sealed for that proof.
	headerClock = "X-Framedb-Agent-Clock"
	// lifetime is how long a proof is valid. A shorter one leaves less time to replay a recorded request.
	// A longer one lets a request wait longer for a busy receiver.
	lifetime = time.Minute
)

// Caller is who has sent a request that an agent forwards.
type Caller struct {
	Name string `json:"name,omitempty"`
	Role string `json:"role,omitempty"`
	// Patterns is nil unless the caller's token is narrow.
	Patterns *Patterns `json:"patterns,omitempty"`
}

// Patterns are the limits of a narrow token.
type Patterns struct {
	Sources   []string `json:"sources,omitempty"`
	Instances []string `json:"instances,omitempty"`
	Groups    []string `json:"groups,omitempty"`
}

// claims is what a proof says about its request.
type claims struct {
	// Caller is nil if the agent asks for itself.
	Caller *Caller `json:"caller,omitempty"`
	// Expires is a Unix time in seconds, by the receiver's clock.
	Expires int64 `json:"expires"`
	// Body is nil for a stream, which cannot be read twice.
	Body *digest `json:"body,omitempty"`
}

type digest struct {
	Size   int64  `json:"size"`
	SHA256 []byte `json:"sha256"`
}

// Prover adds proofs to the requests of an agent, and checks those of the others. It is safe for concurrent use.
// A nil *Prover adds and checks none, so nobody counts as an agent.
type Prover struct {
	key []byte
	now func() time.Time
	// ahead has, for each host that has refused a proof as expired, the time.Duration by which its clock is ahead.
	ahead sync.Map
}

// NewProver returns the Prover of an agent that has the secret.
func NewProver(secret Secret) *Prover {
	return &Prover{key: secret.derive("requests"), now: time.Now}
}

// seal returns PAYLOAD.MAC, both in base64 for URLs. The payload is value as JSON. The MAC also covers the subject.
func (p *Prover) seal(subject string, value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // claims and numbers always marshal
	}

	payload := base64.RawURLEncoding.EncodeToString(text)
	return payload + "." + p.mac(subject, payload)
}

// unseal reports whether an agent has sealed the text for the subject. Only then does it decode the payload.
func (p *Prover) unseal(subject, sealed string, value any) bool {
	payload, mac, _ := strings.Cut(sealed, ".")
	if !hmac.Equal([]byte(mac), []byte(p.mac(subject, payload))) {
		return false
	}

	text, err := base64.RawURLEncoding.DecodeString(payload)
	return err == nil && json.Unmarshal(text, value) == nil
}

func (p *Prover) mac(subject, payload string) string {
	mac := hmac.New(sha256.New, p.key)
	io.WriteString(mac, subject+"\n"+payload)
	return base64.RawURLEncoding.EncodeToString(mac.Sum(nil))
}

func requestSubject(r *http.Request) string { return "request " + r.Method + " " + r.URL.RequestURI() }

func clockSubject(proof string) string { return "clock " + proof }
