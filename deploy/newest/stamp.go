package newest

import (
	"context"
	"fmt"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// A stamp is a function library, because a key could be evicted, would show in DBSIZE, and could
// not be read from a member that is held. Its text is part of data format 12.
const (
	// Library names the library and its one function.
	Library = "framedb_stamp"

	codeBefore = "#!lua name=" + Library + "\nredis.register_function{function_name='" + Library +
		"', flags={'no-writes', 'allow-stale'}, callback=function() return '"
	codeAfter   = "' end}"
	stampFormat = "%d:%d"
)

// Write stamps a master's data. Redis refuses that like any other write.
func Write(ctx context.Context, master *redis.Client, s deploy.Stamp) error {
	code := codeBefore + fmt.Sprintf(stampFormat, s.Created, s.Number) + codeAfter
	return master.FunctionLoadReplace(ctx, code).Err()
}

// Read returns the stamp of a running member, or zero if its data has none. It fails while Redis loads.
func Read(ctx context.Context, member *redis.Client) (deploy.Stamp, error) {
	text, err := member.FCallRO(ctx, Library, nil).Text()
	if redis.HasErrorPrefix(err, "Function not found") || redis.HasErrorPrefix(err, "unknown command") { // adopted pods may run Redis 6
		return deploy.Stamp{}, nil
	}
	return parse(text), err
}

// StampIn returns the stamp in the code of [Library], or zero.
func StampIn(code string) deploy.Stamp { return parse(strings.TrimPrefix(code, codeBefore)) }

func parse(text string) deploy.Stamp {
	var s deploy.Stamp
	if _, err := fmt.Sscanf(text, stampFormat, &s.Created, &s.Number); err != nil {
		return deploy.Stamp{}
	}
	return s
}

// HasOnlyBackup reports whether INFO shows a replica that has copied nothing since its start.
// Sentinel never promotes such a replica, so it counts as [Stopped].
func HasOnlyBackup(info string) bool {
	withoutKeys, _, _ := strings.Cut(info, "# Keyspace")
	return deploy.NeverSynced(withoutKeys)
}

// IsLoading reports whether INFO shows a Redis that is loading its files, or a copy from its master.
func IsLoading(info string) bool { return redisinfo.Field(info, "loading") == "1" }
