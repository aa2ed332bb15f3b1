package web

import (
	"context"
	"crypto/sha256"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/retry"
	"github.com/framedb/framedb/internal/textfile"
)

// Role is a caller's permission level. Each role includes the lower ones.
type Role int

const (
	Anyone Role = iota + 1 // without a token
	Reader                 // read-only requests
	Writer                 // data: frames, their counts and leases, objects
	Admin                  // configuration and placement
)

// roleNames lists the roles that a token can have.
var roleNames = map[string]Role{"reader": Reader, "writer": Writer, "admin": Admin}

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

// Tokens holds the API tokens from a file. It looks them up by their hashes.
type Tokens struct {
	file string
	log  *slog.Logger
	now  atomic.Pointer[callers]
}

// callers holds the tokens of the last valid file.
type callers struct {
	known map[[sha256.Size]byte]grant
	// failure is why the latest reload failed, or "".
	failure string
}

// grant is a valid token.
type grant struct {
	line
	// valid ends when the token is removed or gets a lower role.
	valid  context.Context
	revoke context.CancelCauseFunc
}

// Caller is who sent a request.
type Caller struct {
	Name string // of the token
	Role Role
}

// OpenTokens reads a file with one NAME ROLE TOKEN per line. If file is empty it returns
// nil, which disables authentication.
//
// Errors: ErrInvalidArgument with the file and line number, but never the line's content.
func OpenTokens(file string, log *slog.Logger) (*Tokens, error) {
	if file == "" {
		return nil, nil
	}
	t := &Tokens{file: file, log: log}
	lines, err := readTokens(file)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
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
	lines, err := readTokens(t.file)
	if err != nil {
		now.known, now.failure = before.known, err.Error()
	} else {
		now.known = grantsOf(lines, before.known)
	}
	if now.failure != "" && now.failure != before.failure {
		t.log.Error("cannot reload api_tokens_file; keeping the previous tokens", "err", err)
	}
	if !maps.EqualFunc(now.known, before.known, func(a, b grant) bool { return a.line == b.line }) {
		t.log.Info("API tokens changed", "tokens", len(now.known))
	}
	t.now.Store(now)
	for hash, g := range before.known {
		if now.known[hash].valid != g.valid {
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

// line is one token of the file.
type line struct {
	Caller
	token string
}

// grantsOf indexes the tokens by their hashes. A token whose role is at least as high as
// before keeps its context.
func grantsOf(lines []line, before map[[sha256.Size]byte]grant) map[[sha256.Size]byte]grant {
	known := make(map[[sha256.Size]byte]grant, len(lines))
	for _, l := range lines {
		hash := sha256.Sum256([]byte(l.token))
		g, found := before[hash]
		if !found || l.Role < g.Role {
			g.valid, g.revoke = context.WithCancelCause(context.Background())
		}
		g.line = l
		known[hash] = g
	}
	return known
}

// Secret returns the token with a name, for protocols that sign requests with it.
func (t *Tokens) Secret(name string) (secret string, who Caller, found bool) {
	for _, g := range t.now.Load().known {
		if g.Name == name {
			return g.token, g.Caller, true
		}
	}
	return "", Caller{}, false
}

// readTokens parses the file. Errors never quote a line, because the token may be in any
// column of a malformed one.
func readTokens(file string) ([]line, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	var lines []line
	seen := map[string]int{} // line numbers of names and tokens
	for i, row := range strings.Split(string(text), "\n") {
		words := strings.Fields(row)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if wrong := checkToken(words, seen); wrong != "" {
			return nil, fmt.Errorf("%s: line %d: %s", file, i+1, wrong)
		}
		seen[words[0]], seen[words[2]] = i+1, i+1
		lines = append(lines, line{Caller{words[0], roleNames[words[1]]}, words[2]})
	}
	if len(lines) == 0 {
		return nil, fmt.Errorf("%s: the file has no token: give one on each line, as NAME ROLE TOKEN", file)
	}
	return lines, nil
}

// checkToken returns what is wrong with a line and how to fix it, or "" if the line is
// valid.
func checkToken(words []string, seen map[string]int) string {
	const another = "give another one, for instance from: head -c 32 /dev/urandom | base64"
	switch {
	case len(words) != 3:
		return fmt.Sprintf("it has %d words: give NAME ROLE TOKEN", len(words))
	case roleNames[words[1]] == 0:
		return "the second word is not a role: give reader, writer or admin"
	case len(words[2]) < minToken:
		return fmt.Sprintf("the token is shorter than %d bytes: %s", minToken, another)
	case strings.ContainsFunc(words[2], func(r rune) bool { return r <= ' ' || r > '~' }):
		return "the token is not visible ASCII: " + another
	case seen[words[0]] > 0:
		return fmt.Sprintf("the name is already used in line %d: give another one", seen[words[0]])
	case seen[words[2]] > 0:
		return fmt.Sprintf("the token is already used in line %d: %s", seen[words[2]], another)
	}
	return ""
}

// Authorization is the header that a token comes in, as "Bearer TOKEN".
const Authorization = "Authorization"

// CallerOf authenticates a request. On the unix socket, root and the agent's user need no
// token, but a token that they send is used.
//
// Errors: ErrUnauthorized.
func (t *Tokens) CallerOf(r *http.Request) (Caller, error) {
	if len(r.Header[Authorization]) == 0 {
		if Trusted(r) {
			return Caller{Role: Admin}, nil
		}
		return Caller{}, wire.Errorf(wire.CodeUnauthorized, "this agent requires a token: send the header Authorization: Bearer TOKEN; "+
			"framedb and Go programs take it from the file that FRAMEDB_TOKEN_FILE names")
	}
	g, known := t.grantOf(r)
	if !known {
		return Caller{}, errRevoked()
	}
	return g.Caller, nil
}

func (t *Tokens) grantOf(r *http.Request) (g grant, known bool) {
	scheme, token, _ := strings.Cut(r.Header.Get(Authorization), " ")
	g, known = t.now.Load().known[sha256.Sum256([]byte(token))]
	return g, known && strings.EqualFold(scheme, "Bearer")
}

// current identifies the tokens that are in effect.
func (t *Tokens) current() *callers {
	if t == nil {
		return nil
	}
	return t.now.Load()
}

// checkRole rejects a caller without the required role.
//
// Errors: ErrUnauthorized, ErrForbidden.
func (s *Server) checkRole(r *http.Request, need Role) error {
	if s.cfg.Tokens == nil || need == Anyone {
		return nil
	}
	who, err := s.cfg.Tokens.CallerOf(r)
	if err == nil && who.Role < need {
		return wire.Errorf(wire.CodeForbidden, "this needs the role %s, and the token %q has the role %s", need, Clip(who.Name), who.Role)
	}
	return err
}

// logAttr returns the name of the request's token as a log attribute.
func (t *Tokens) logAttr(r *http.Request) slog.Attr {
	if t == nil {
		return slog.Attr{}
	}
	who, _ := t.CallerOf(r)
	return slog.String("token", who.Name)
}

// Forwarded returns the Authorization header for a request to another agent on behalf of r.
// An admin on the unix socket needs no token, but the other agent requires one. If r has
// no token, passOn therefore uses the token with the highest role in the file.
func (t *Tokens) Forwarded(r *http.Request) []string {
	if given := r.Header[Authorization]; t == nil || len(given) > 0 {
		return given
	}
	lines, _ := readTokens(t.file) // without a token, the other agent reports the error
	if len(lines) == 0 {
		return nil
	}
	return []string{"Bearer " + slices.MaxFunc(lines, func(a, b line) int { return int(a.Role - b.Role) }).token}
}
