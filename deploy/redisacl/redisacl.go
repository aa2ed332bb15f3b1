// Package redisacl decides who may log in to Redis and Sentinel, for both drivers.
// There are two users: "default", which may do everything, and wire.AppUser, which
// may only work with data. Each can have several passwords during a rotation.
package redisacl

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/redisconf"
)

// adminUser is the user of clients that give only a password.
const adminUser = "default"

// Rules are the permissions of wire.AppUser on one kind of server.
type Rules string

const (
	// Redis allows data commands and scripts. The Go client needs INFO and ROLE to
	// recognize the master, and it loads its own functions. A message on
	// __sentinel__:hello reconfigures the Sentinels. Patterns cannot exclude one name, so
	// PUBLISH is denied for all channels that match __*o.
	Redis Rules = "~* &* +@all -@admin -@dangerous +info +role" +
		" -function +function|list +function|load -script +script|exists +script|load" +
		" -publish (+publish &[^_]* &_[^_]* &*[^o])"
	// Sentinel allows looking up the members and following failovers.
	Sentinel Rules = "&* -@all +ping +info +role +client|setname +subscribe +unsubscribe +psubscribe +punsubscribe" +
		" +sentinel|get-master-addr-by-name +sentinel|master +sentinel|masters +sentinel|replicas +sentinel|slaves +sentinel|sentinels"
)

// Login is a user with the hash of one of its passwords.
type Login struct{ User, Hash string }

// Logins is everything that a server accepts, sorted and without duplicates.
type Logins []Login

// Hash returns a password in the form in which Redis stores it.
func Hash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// With returns the union of two sets of logins.
func (l Logins) With(more Logins) Logins {
	all := slices.Concat(l, more)
	slices.SortFunc(all, func(a, b Login) int { return cmp.Or(cmp.Compare(a.User, b.User), cmp.Compare(a.Hash, b.Hash)) })
	return slices.Compact(all)
}

// hashes returns the ACL rules that add the passwords of a user.
func (l Logins) hashes(user string) (rules []any) {
	for _, login := range l {
		if login.User == user {
			rules = append(rules, "#"+login.Hash)
		}
	}
	return rules
}

// app returns the definition of wire.AppUser, or nil if it has no password.
func (l Logins) app(r Rules) []any {
	hashes := l.hashes(wire.AppUser)
	if hashes == nil {
		return nil
	}
	user := append([]any{wire.AppUser, "reset", "on"}, hashes...)
	for rule := range strings.FieldsSeq(string(r)) {
		user = append(user, rule)
	}
	return user
}

// Alias returns the definition of a user with the administrative passwords and permissions.
func (l Logins) Alias(name string) []any {
	return slices.Concat([]any{name, "reset", "on"}, l.hashes(adminUser), []any{"~*", "&*", "+@all"})
}

// Configure appends the users to a server's configuration file.
func (l Logins) Configure(f *redisconf.File, r Rules) {
	f.Set("user", slices.Concat([]any{adminUser, "on"}, l.hashes(adminUser), []any{"~*", "&*", "+@all"})...)
	if app := l.app(r); app != nil {
		f.Set("user", app...)
	}
}

// Apply makes a running server accept exactly these logins. Clients stay connected,
// unless their user is removed. The permissions of the default user do not change.
func (l Logins) Apply(ctx context.Context, rdb *redis.Client, r Rules) error {
	if err := rdb.Do(ctx, append([]any{"ACL", "SETUSER", adminUser, "resetpass"}, l.hashes(adminUser)...)...).Err(); err != nil {
		return err
	}
	if app := l.app(r); app != nil {
		return rdb.Do(ctx, append([]any{"ACL", "SETUSER"}, app...)...).Err()
	}
	return rdb.Do(ctx, "ACL", "DELUSER", wire.AppUser).Err()
}

// Read returns the logins that a running server accepts. Without an error the
// result is not nil. The client must use RESP2.
func Read(ctx context.Context, rdb *redis.Client) (Logins, error) {
	logins := Logins{}
	for _, user := range []string{adminUser, wire.AppUser} {
		fields, err := rdb.Do(ctx, "ACL", "GETUSER", user).Slice()
		if err != nil && !errors.Is(err, redis.Nil) {
			return nil, err
		}
		for i := 0; i+1 < len(fields); i += 2 {
			if hashes, ok := fields[i+1].([]any); ok && fields[i] == "passwords" {
				for _, hash := range hashes {
					logins = logins.With(Logins{{user, fmt.Sprint(hash)}})
				}
			}
		}
	}
	return logins, nil
}
