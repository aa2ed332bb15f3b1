package httpapi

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
	"github.com/framedb/framedb/internal/textfile"
)

// role is what a caller may do; each may also do what those before it may.
type role int

const (
	anyone role = iota + 1 // without a token
	reader                 // what changes nothing
	writer                 // data: frames, their counts and leases, objects
	admin                  // what there is to be, and where
)

// roleNames are those that a token can have.
var roleNames = map[string]role{"reader": reader, "writer": writer, "admin": admin}

func (r role) String() string {
	for name, named := range roleNames {
		if named == r {
			return name
		}
	}
	return "anyone"
}

const (
	// tokensCheck is how often the file is read. Lower: who was taken out is out
	// sooner; higher: less work.
	tokensCheck = 5 * time.Second
	// minToken is from how many bytes on a token cannot be guessed, if it is random.
	minToken = 16
)

// Tokens are who may call, as a file says it. Only their hashes are kept.
type Tokens struct {
	file string
	log  *slog.Logger
	now  atomic.Pointer[callers]
}

// callers are what the file held when it could be used last.
type callers struct {
	known map[[sha256.Size]byte]caller
	// failure is why the file could not be used since; "" if it could.
	failure string
}

type caller struct {
	name string // of the token
	role role
}

// OpenTokens reads the file, one token on a line: NAME ROLE TOKEN. Without a
// file it returns nil, which lets everybody in.
//
// Errors: ErrInvalidArgument with file and line; none shows what a line holds.
func OpenTokens(file string, log *slog.Logger) (*Tokens, error) {
	if file == "" {
		return nil, nil
	}
	t := &Tokens{file: file, log: log}
	lines, err := readTokens(file)
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	t.now.Store(&callers{known: hashed(lines)})
	return t, nil
}

// Follow reads the file again and again until ctx ends.
func (t *Tokens) Follow(ctx context.Context) {
	next := time.NewTicker(tokensCheck)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			t.reload()
		case <-ctx.Done():
			return
		}
	}
}

func (t *Tokens) reload() {
	before, now := t.now.Load(), &callers{}
	lines, err := readTokens(t.file)
	if err != nil {
		now.known, now.failure = before.known, err.Error()
	} else {
		now.known = hashed(lines)
	}
	if now.failure != "" && now.failure != before.failure {
		t.log.Error("the file of API tokens cannot be used: those before stay in force", "err", err)
	}
	if !maps.Equal(now.known, before.known) {
		t.log.Info("API tokens changed", "tokens", len(now.known))
	}
	t.now.Store(now)
}

// failure says why the file does not count any more; "" if it does.
func (t *Tokens) failure() string {
	if t == nil {
		return ""
	}
	return t.now.Load().failure
}

// line is one token of the file.
type line struct {
	caller
	token string
}

func hashed(lines []line) map[[sha256.Size]byte]caller {
	known := make(map[[sha256.Size]byte]caller, len(lines))
	for _, l := range lines {
		known[sha256.Sum256([]byte(l.token))] = l.caller
	}
	return known
}

// readTokens reads the file. Its errors never show what a line holds: words may
// have changed places.
func readTokens(file string) ([]line, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return nil, err
	}
	var lines []line
	seen := map[string]int{} // names and tokens, and in which line
	for i, row := range strings.Split(string(text), "\n") {
		words := strings.Fields(row)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if wrong := checkToken(words, seen); wrong != "" {
			return nil, fmt.Errorf("%s: line %d: %s", file, i+1, wrong)
		}
		seen[words[0]], seen[words[2]] = i+1, i+1
		lines = append(lines, line{caller{words[0], roleNames[words[1]]}, words[2]})
	}
	if len(lines) == 0 {
		return nil, fmt.Errorf("%s: it holds no token: give one on each line, as NAME ROLE TOKEN", file)
	}
	return lines, nil
}

// checkToken says what is wrong with a line, and what to do.
func checkToken(words []string, seen map[string]int) string {
	const another = "give another one, for instance from: head -c 32 /dev/urandom | base64"
	switch {
	case len(words) != 3:
		return fmt.Sprintf("it has %d words: give NAME ROLE TOKEN", len(words))
	case roleNames[words[1]] == 0:
		return "its second word is no role: give reader, writer or admin"
	case len(words[2]) < minToken:
		return fmt.Sprintf("its token has less than %d bytes: %s", minToken, another)
	case strings.ContainsFunc(words[2], func(r rune) bool { return r <= ' ' || r > '~' }):
		return "its token is not visible ASCII: " + another
	case seen[words[0]] > 0:
		return fmt.Sprintf("its name stands in line %d already: give another one", seen[words[0]])
	case seen[words[2]] > 0:
		return fmt.Sprintf("its token stands in line %d already: %s", seen[words[2]], another)
	}
	return ""
}

// authorization is the header that a token comes in, as "Bearer TOKEN".
const authorization = "Authorization"

// callerOf finds who asks. Root and the agent's own user need no token on the
// unix socket; a token that is given counts there, too.
//
// Errors: ErrUnauthorized.
func (t *Tokens) callerOf(r *http.Request) (caller, error) {
	given := r.Header[authorization]
	if len(given) == 0 {
		if trusted(r) {
			return caller{role: admin}, nil
		}
		return caller{}, wire.Errorf(wire.CodeUnauthorized, "this agent asks for a token: send the header Authorization: Bearer TOKEN; "+
			"framedb and Go programs take it from the file that FRAMEDB_TOKEN_FILE names")
	}
	scheme, token, _ := strings.Cut(given[0], " ")
	who, known := t.now.Load().known[sha256.Sum256([]byte(token))]
	if !known || !strings.EqualFold(scheme, "Bearer") {
		return caller{}, wire.Errorf(wire.CodeUnauthorized, "this agent does not know the token, or not any more: ask whoever runs FrameDB for one")
	}
	return who, nil
}

// checkRole refuses who may not use a route that needs a role.
//
// Errors: ErrUnauthorized, ErrForbidden.
func (s *Server) checkRole(r *http.Request, need role) error {
	if s.cfg.Tokens == nil || need == anyone {
		return nil
	}
	who, err := s.cfg.Tokens.callerOf(r)
	if err == nil && who.role < need {
		return wire.Errorf(wire.CodeForbidden, "this needs the role %s, and the token %q has the role %s", need, clip(who.name), who.role)
	}
	return err
}

// logged names the token that a request came with.
func (t *Tokens) logged(r *http.Request) slog.Attr {
	if t == nil {
		return slog.Attr{}
	}
	who, _ := t.callerOf(r)
	return slog.String("token", who.name)
}

// passOn returns the Authorization for a request to another agent on behalf of r. A
// local admin needs no token here but does there, so the one with the highest role is used.
func (t *Tokens) passOn(r *http.Request) []string {
	if given := r.Header[authorization]; t == nil || len(given) > 0 {
		return given
	}
	lines, _ := readTokens(t.file) // without one the other agent says so
	if len(lines) == 0 {
		return nil
	}
	return []string{"Bearer " + slices.MaxFunc(lines, func(a, b line) int { return int(a.role - b.role) }).token}
}
