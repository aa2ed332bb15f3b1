package web

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/catchup"
	"github.com/framedb/framedb/raftstore/state"
)

// TokenStore holds the tokens that commands have created.
type TokenStore struct {
	View func() *state.View
	// Leader catches up with the leader.
	Leader *catchup.Limiter
	// Ready returns an error while the log is replayed. The view may then have tokens that were removed.
	Ready func() error
}

// UseStore adds the tokens of a store to those of the files. Only the first call counts.
func (t *Tokens) UseStore(store TokenStore) {
	if t.store.CompareAndSwap(nil, &store) {
		close(t.hasStore)
	}
}

// followStore applies each change of the stored tokens until ctx ends.
func (t *Tokens) followStore(ctx context.Context) {
	select {
	case <-t.hasStore:
	case <-ctx.Done():
		return
	}

	for {
		// If the agent is not ready yet, the first request with a stored token reads them.
		watched := t.store.Load().View()
		watched.Tokens()
		t.ReadStore()

		if watched.Changed(ctx) != nil {
			return
		}
	}
}

// CatchUp waits until the view has the tokens that any agent has created so far. Call it before a token is refused.
//
// Errors: ErrNoLeader, or the reason why the agent is not ready.
func (t *Tokens) CatchUp(ctx context.Context) error {
	store := t.store.Load()
	if store == nil {
		return nil
	}
	if err := store.Ready(); err != nil {
		return err
	}

	// A client goes on to another agent after this error, but not after a refusal.
	if store.Leader.Try(ctx) != nil && ctx.Err() == nil {
		return RetryableError(wire.CodeNoLeader, "this agent does not know the token, and cannot ask the leader whether it is new: "+
			"check the token, or use another agent")
	}
	return nil
}

// Withdraw refuses a stored token whose removal has this index in Raft's log. An agent with a full disk
// cannot append to its log, and would otherwise keep accepting the token.
func (t *Tokens) Withdraw(name wire.TokenName, index uint64) {
	t.mu.Lock()
	t.withdrawn[name] = max(t.withdrawn[name], index)
	t.mu.Unlock()

	t.ReadStore()
}

// ReadStore applies the tokens of this agent's view, unless the agent is not ready.
func (t *Tokens) ReadStore() {
	store := t.store.Load()
	if store == nil || store.Ready() != nil {
		return
	}

	t.mu.Lock()
	defer t.mu.Unlock()

	view := store.View()
	maps.DeleteFunc(t.withdrawn, func(_ wire.TokenName, index uint64) bool { return index <= view.Index() })
	rows := slices.DeleteFunc(view.Tokens(), func(row *wire.TokenWithValue) bool { return t.withdrawn[row.Name] != 0 })

	if !slices.Equal(rows, t.stored) { // rows are never modified
		t.stored = rows
		t.publishLocked(t.Failure())
	}
}

// storedLinesLocked returns the stored tokens. A file wins if it has the same name or value.
func (t *Tokens) storedLinesLocked() (lines []tokenLine) {
	for _, row := range t.stored {
		line, err := lineOf(*row)
		if err == nil {
			err = checkNotIn(t.inFiles, *row)
		}

		if err != nil {
			t.log.Warn("a created token is ignored; remove it with framedb token remove", "token", row.Name, "err", err)
		} else {
			lines = append(lines, line)
		}
	}
	return lines
}

// CheckNew checks a token that is to be created.
//
// Errors: ErrInvalidArgument, ErrAlreadyExists (a file has the name or the value).
func (t *Tokens) CheckNew(in wire.TokenWithValue) error {
	if _, err := lineOf(in); err != nil {
		return err
	}

	t.mu.Lock()
	defer t.mu.Unlock()
	return checkNotIn(t.inFiles, in)
}

func checkNotIn(files []tokenLine, in wire.TokenWithValue) error {
	for _, l := range files {
		if l.Name == string(in.Name) {
			return wire.InField("name", wire.Errorf(wire.CodeAlreadyExists, "the token %q is in a file of tokens: give another name", in.Name))
		}
		if l.token == in.Value {
			return wire.InField("value", wire.Errorf(wire.CodeAlreadyExists, "a file of tokens has this value: give another one"))
		}
	}
	return nil
}

// InFiles lists the tokens of the files.
func (t *Tokens) InFiles() (list []wire.ListedToken) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, l := range t.inFiles {
		token := wire.Token{Name: wire.TokenName(l.Name), Role: l.Role.String()}
		if l.Scope != nil {
			token.Sources, token.Instances, token.Groups = l.Scope.sources, l.Scope.instances, l.Scope.groups
		}
		list = append(list, wire.ListedToken{Token: token, InFile: true})
	}
	return list
}

// lineOf checks a token of the API. Its errors never quote the value.
func lineOf(in wire.TokenWithValue) (tokenLine, error) {
	role := roleNames[in.Role]
	switch err := Check("name", in.Name); {
	case err != nil:
		return tokenLine{}, err
	case role == 0:
		return tokenLine{}, invalidToken("role", "%q is not a role: give reader, writer, admin or consumer", Clip(in.Role))
	case len(in.Value) < minToken || len(in.Value) > maxCreatedToken || !isVisibleASCII(in.Value):
		return tokenLine{}, invalidToken("value", "give %d to %d visible ASCII characters without spaces, or let the agent generate the token",
			minToken, maxCreatedToken)
	}

	scope, err := scopeOf(role, in.Token)
	return tokenLine{Caller{Name: string(in.Name), Role: role, Scope: scope}, in.Value}, err
}

// maxCreatedToken is the length limit of a token in the store, in bytes.
const maxCreatedToken = 1024

// scopeOf returns nil for a token without patterns. Unlike a file, it refuses a pattern that no name matches.
func scopeOf(role Role, in wire.Token) (*Scope, error) {
	// An empty list must not turn into a token without limits.
	if in.Sources == nil && in.Instances == nil && in.Groups == nil && role != Consumer {
		return nil, nil
	}

	err := FirstError(
		checkPatterns("sources", in.Sources, isSourceName),
		checkPatterns("instances", in.Instances, isInstanceName),
		checkPatterns("groups", in.Groups, isGroupName))

	switch {
	case err != nil:
		return nil, err
	case role == Admin:
		return nil, invalidToken("role", "an admin cannot be limited by patterns: give reader, writer or consumer")
	case role == Consumer && (in.Sources == nil || in.Instances != nil):
		return nil, invalidToken("sources", "a consumer needs sources, and cannot have instances")
	case in.Sources == nil && in.Instances == nil:
		return nil, invalidToken("sources", "the token would allow nothing: give sources or instances")
	case in.Groups == nil:
		in.Groups = []string{"*"}
	}
	return &Scope{sources: in.Sources, instances: in.Instances, groups: in.Groups}, nil
}

func checkPatterns(field string, patterns []string, isName func(string) bool) error {
	if patterns != nil && len(patterns) == 0 {
		return invalidToken(field, "the list is empty: give a pattern, or leave the list out")
	}

	for _, pattern := range patterns {
		if badPattern(pattern) || strings.Contains(pattern, ",") || !isName(exampleOf(pattern)) {
			return invalidToken(field, "%q matches no valid name: give names, which may have * ? and [a-z]", Clip(pattern))
		}
	}
	return nil
}

func invalidToken(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}
