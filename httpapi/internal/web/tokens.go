package web

import (
	"context"
	"crypto/sha256"
	"log/slog"
	"maps"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
)

// Role is a caller's permission level. Each role includes the lower ones, except that a
// Reader cannot consume.
type Role int

const (
	Anyone   Role = iota + 1 // without a token
	Consumer                 // only consuming; for narrow tokens
	Reader                   // read-only requests
	Writer                   // data: frames, their counts and leases, objects
	Admin                    // configuration and placement
)

// roleNames lists the roles that a token can have.
var roleNames = map[string]Role{"consumer": Consumer, "reader": Reader, "writer": Writer, "admin": Admin}

func (r Role) includes(other Role) bool { return r >= other && (r != Reader || other != Consumer) }

func (r Role) String() string {
	for name, named := range roleNames {
		if named == r {
			return name
		}
	}
	return "anyone"
}

const (
	// tokensCheck is the reload interval. A shorter one revokes tokens sooner but costs more
	// work.
	tokensCheck = 5 * time.Second
	// minToken is the minimum token length in bytes. A random token of this length cannot be
	// guessed.
	minToken = 16
)

// Tokens holds the API tokens from a file, and the narrow ones from another. It looks them up by their hashes.
type Tokens struct {
	file       string
	narrowFile string // empty for none
	log        *slog.Logger
	now        atomic.Pointer[callers]
}

// callers holds the tokens of the last valid file.
type callers struct {
	known map[[sha256.Size]byte]*grant
	// failure is why the latest reload failed, or "".
	failure string
}

// grant is a valid token.
type grant struct {
	tokenLine
	// valid ends when the token is removed, loses its role or gets other patterns.
	valid  context.Context
	revoke context.CancelCauseFunc
}

// Caller is who sent a request.
type Caller struct {
	Name string // of the token
	Role Role
	// Scope is nil unless the token is narrow.
	Scope *Scope
}

// OpenTokens is httpapi.OpenNarrowTokens.
func OpenTokens(file, narrowFile string, log *slog.Logger) (*Tokens, error) {
	if file == "" && narrowFile != "" {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "without api_tokens_file anyone may do anything: set it too")
	}
	if file == "" {
		return nil, nil
	}
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}

	t := &Tokens{file: file, narrowFile: narrowFile, log: log}
	lines, err := t.read()
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	t.warnOfMistakes(lines)
	t.now.Store(&callers{known: grantsOf(lines, nil)})
	return t, nil
}

// Follow reloads the file periodically until ctx ends.
func (t *Tokens) Follow(ctx context.Context) {
	for retry.Sleep(ctx, tokensCheck) {
		t.Reload()
	}
}

// Reload reads the file. If that fails, the previous tokens stay valid.
func (t *Tokens) Reload() {
	before, now := t.now.Load(), &callers{}
	lines, err := t.read()
	if err != nil {
		now.known, now.failure = before.known, err.Error()
	} else {
		now.known = grantsOf(lines, before.known)
	}
	if now.failure != "" && now.failure != before.failure {
		t.log.Error("cannot reload api_tokens_file; keeping the previous tokens", "err", err)
	}
	if !maps.EqualFunc(now.known, before.known, func(a, b *grant) bool { return a.Name == b.Name && a.Role == b.Role && a.Scope.equal(b.Scope) }) {
		t.log.Info("API tokens changed", "tokens", len(now.known))
		t.warnOfMistakes(lines)
	}
	t.now.Store(now)
	for hash, g := range before.known {
		if next := now.known[hash]; next == nil || next.valid != g.valid {
			g.revoke(errRevoked())
		}
	}
}

// Failure returns why the latest reload failed, or "".
func (t *Tokens) Failure() string {
	if t == nil {
		return ""
	}
	return t.now.Load().failure
}

// tokenLine is one token of the file.
type tokenLine struct {
	Caller
	token string
}

// grantsOf indexes the tokens by their hashes. A token that may still do all that it could
// before keeps its context.
func grantsOf(lines []tokenLine, before map[[sha256.Size]byte]*grant) map[[sha256.Size]byte]*grant {
	known := make(map[[sha256.Size]byte]*grant, len(lines))
	for _, l := range lines {
		hash := sha256.Sum256([]byte(l.token))
		g := &grant{tokenLine: l}
		if previous := before[hash]; previous != nil && l.Scope.equal(previous.Scope) && l.Role.includes(previous.Role) {
			g.valid, g.revoke = previous.valid, previous.revoke
		} else {
			g.valid, g.revoke = context.WithCancelCause(context.Background())
		}
		known[hash] = g
	}
	return known
}

// Secret returns the token with a name, for protocols that sign requests with it. The
// protocol must check the Scope of a narrow token.
func (t *Tokens) Secret(name string) (secret string, caller Caller, found bool) {
	for _, g := range t.now.Load().known {
		if g.Name == name {
			return g.token, g.Caller, true
		}
	}
	return "", Caller{}, false
}

// Authorization is the header that a token comes in, as "Bearer TOKEN".
const Authorization = "Authorization"

// CallerOf authenticates a request. On the unix socket, root and the agent's user need no
// token, but a token that they send is used.
//
// Errors: ErrUnauthorized.
func (t *Tokens) CallerOf(r *http.Request) (Caller, error) {
	g, err := t.authenticate(r)
	if err != nil {
		return Caller{}, err
	}
	return g.Caller, nil
}

func (t *Tokens) authenticate(r *http.Request) (*grant, error) {
	if g, isFromAgent := agentGrant(r); isFromAgent {
		return g, nil
	}

	given := r.Header[Authorization]
	if len(given) == 0 {
		if Trusted(r) {
			return &grant{tokenLine: tokenLine{Caller: Caller{Role: Admin}}, valid: context.Background()}, nil
		}
		return nil, wire.Errorf(wire.CodeUnauthorized, "this agent requires a token: send the header Authorization: Bearer TOKEN; "+
			"framedb and Go programs take it from the file that FRAMEDB_TOKEN_FILE names")
	}
	scheme, token, _ := strings.Cut(given[0], " ")
	g := t.now.Load().known[sha256.Sum256([]byte(token))]
	if g == nil || !strings.EqualFold(scheme, "Bearer") {
		return nil, errRevoked()
	}
	return g, nil
}

// logAttr returns the name of the request's token as a log attribute.
func (t *Tokens) logAttr(r *http.Request) slog.Attr {
	if t == nil {
		return slog.Attr{}
	}
	caller, _ := t.CallerOf(r)
	return slog.String("token", caller.Name)
}
