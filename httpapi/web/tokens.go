package web

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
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

// Policy says where the files of tokens are, and who needs no token.
type Policy struct {
	File, NarrowFile string // empty for none
	// Anonymous is the role of a caller who proves nothing. 0 refuses that caller.
	Anonymous Role
	// AdmitsOwnUser makes the agent's user an admin on loopback.
	AdmitsOwnUser bool
}

// Tokens decides who a caller is. It holds the tokens of the files and of the store, and looks them up by their hashes.
type Tokens struct {
	policy   Policy
	log      *slog.Logger
	loginKey string // signs the logins of callers without a token
	now      atomic.Pointer[callers]

	store    atomic.Pointer[TokenStore]
	hasStore chan struct{} // closed once store is set

	mu      sync.Mutex             // held while now is replaced
	inFiles []tokenLine            // guarded by mu: as of the last valid files
	stored  []*wire.TokenWithValue // guarded by mu
	// withdrawn has the Raft index of each removal that the view may lack. It is guarded by mu.
	withdrawn map[wire.TokenName]uint64
}

// callers holds the valid tokens.
type callers struct {
	known grants
	// failure is why the latest reload failed, or "".
	failure string
}

// grants has the valid tokens by their hashes.
type grants map[[sha256.Size]byte]*grant

// grant is a valid token.
type grant struct {
	tokenLine
	// valid ends when the token is removed, loses its role or gets other patterns.
	valid  context.Context
	revoke context.CancelCauseFunc
}

// ParseAnonymousRole reads the setting anonymous_role. It returns 0 for none.
//
// Errors: ErrInvalidArgument.
func ParseAnonymousRole(name string) (Role, error) {
	role := roleNames[name]
	if role < Reader && name != "" && name != "none" {
		return 0, wire.Errorf(wire.CodeInvalidArgument, "%q is not a role for callers without a token: give none, reader, writer or admin", Clip(name))
	}
	return role, nil
}

// OpenTokens reads the files of a policy. A nil log is silent.
//
// Errors: ErrInvalidArgument.
func OpenTokens(policy Policy, log *slog.Logger) (*Tokens, error) {
	if log == nil {
		log = slog.New(slog.DiscardHandler)
	}

	t := &Tokens{policy: policy, log: log, loginKey: rand.Text(), hasStore: make(chan struct{}), withdrawn: map[wire.TokenName]uint64{}}
	lines, err := t.read()
	if err != nil {
		return nil, wire.Errorf(wire.CodeInvalidArgument, "%v", err)
	}
	t.warnOfMistakes(lines)
	t.inFiles = lines
	t.now.Store(&callers{known: t.grantsOf(lines, nil)})
	return t, nil
}

// Follow applies the changes of the files and of the store until ctx ends.
func (t *Tokens) Follow(ctx context.Context) {
	var follower sync.WaitGroup
	defer follower.Wait()
	follower.Go(func() { t.followStore(ctx) })

	for retry.Sleep(ctx, tokensCheck) {
		t.Reload()
	}
}

// Reload reads the files. If that fails, their previous tokens stay valid.
func (t *Tokens) Reload() {
	lines, err := t.read()

	t.mu.Lock()
	defer t.mu.Unlock()

	switch {
	case err != nil && err.Error() != t.Failure():
		t.log.Error("cannot reload api_tokens_file; keeping the previous tokens", "err", err)
		t.publishLocked(err.Error())
	case err != nil:
	case !slices.EqualFunc(lines, t.inFiles, tokenLine.equal):
		t.warnOfMistakes(lines)
		t.inFiles = lines
		t.publishLocked("")
	case t.Failure() != "":
		t.publishLocked("")
	}
}

// publishLocked makes the tokens of the files and of the store the valid ones, and revokes the others.
func (t *Tokens) publishLocked(failure string) {
	before := t.now.Load()
	lines := slices.Concat(t.inFiles, t.storedLinesLocked())
	now := &callers{known: t.grantsOf(lines, before.known), failure: failure}

	if !maps.EqualFunc(now.known, before.known, func(a, b *grant) bool { return a.equal(b.tokenLine) }) {
		t.log.Info("API tokens changed", "tokens", len(now.known))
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
	return t.now.Load().failure
}

// tokenLine is one token of a file or of the store.
type tokenLine struct {
	Caller
	token string
}

func (l tokenLine) equal(other tokenLine) bool {
	return l.token == other.token && l.Name == other.Name && l.Role == other.Role && l.Scope.equal(other.Scope)
}

// grantsOf indexes the tokens by their hashes. A token that may still do all that it could
// before keeps its context.
func (t *Tokens) grantsOf(lines []tokenLine, before grants) grants {
	known := make(grants, len(lines))
	for _, l := range lines {
		hash := sha256.Sum256([]byte(l.token))
		l.Scope = l.Scope.withSets(t.setOf)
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
	if g := t.named(name); g != nil {
		return g.token, g.Caller, true
	}
	return "", Caller{}, false
}

// named returns the token with a name, or nil.
func (t *Tokens) named(name string) *grant {
	return t.lookUp(func(known grants) *grant {
		for _, g := range known {
			if g.Name == name {
				return g
			}
		}
		return nil
	})
}

// lookUp searches the valid tokens. After a miss it reads the store, which it may not have read since the
// agent became ready. It does not ask the leader.
func (t *Tokens) lookUp(search func(grants) *grant) *grant {
	if g := search(t.now.Load().known); g != nil {
		return g
	}

	t.ReadStore()
	return search(t.now.Load().known)
}
