package redisstore

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/listing"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// A listing scans the database in two passes. The first finds strings, which are foreign
// values or objects up to PartSize. The second finds the metadata of larger objects. An
// object that was once large is always listed in the second pass. Otherwise it would be
// missed if a small version replaced it between the passes.
const (
	passStrings = "s"
	passLarge   = "m"
)

// position is the state of a listing. A SCAN cursor is valid only in the server process
// that issued it; in another, the scan would miss keys.
type position struct {
	pass   string
	cursor uint64
	server string // the run ID of the process; "" at the start
}

var start = position{pass: passStrings}

func (p position) String() string {
	return p.pass + strconv.FormatUint(p.cursor, 10) + "@" + p.server
}

// parsePosition is the inverse of String.
func parsePosition(s string) (position, error) {
	if s == "" {
		return start, nil
	}
	digits, server, hasServer := strings.Cut(s[1:], "@")
	cursor, err := strconv.ParseUint(digits, 10, 64)
	if pass := s[:1]; hasServer && err == nil && (pass == passStrings || pass == passLarge) {
		return position{pass, cursor, server}, nil
	}
	return position{}, wire.InField("cursor", wire.Errorf(wire.CodeInvalidArgument, "%q is not a valid cursor", s))
}

// scanRounds limits the SCAN calls per page. scanCount is the minimum COUNT, so a page can
// examine at least 5,000 keys.
const (
	scanRounds = 50
	scanCount  = 100
)

// List scans the keyspace. There is no order across pages, a page may exceed Limit, and an
// object may appear twice if Redis resizes its hash table.
//
// Errors: ErrConflict with Field "cursor" if the previous page came from another server
// process.
func (b *Backend) List(ctx context.Context, opts objects.ListOptions) (objects.Page, error) {
	at, err := parsePosition(opts.Cursor)
	if err != nil {
		return objects.Page{}, err
	}
	var page objects.Page
	for range scanRounds {
		infos, next, err := b.scan(ctx, at, opts)
		if err != nil {
			return objects.Page{}, err
		}
		if at != start && next.server != at.server {
			if opts.Cursor != "" {
				return objects.Page{}, interrupted()
			}
			page, at = objects.Page{}, start // nobody has seen this page yet
			continue
		}
		page.Objects, page.Server = append(page.Objects, infos...), next.server
		if at = next; at.cursor == 0 && at.pass == passLarge {
			return listing.Group(sorted(page), opts), nil
		}
		if at.cursor == 0 {
			at.pass = passLarge
		}
		if len(page.Objects) >= opts.Limit {
			break
		}
	}
	page.Next = at.String()
	return listing.Group(sorted(page), opts), nil
}

func interrupted() error {
	return wire.InField("cursor", wire.Errorf(wire.CodeConflict, "Redis has failed over or restarted since the previous page: list again from the first page"))
}

func sorted(page objects.Page) objects.Page {
	slices.SortFunc(page.Objects, func(a, b objects.Info) int { return strings.Compare(string(a.Key), string(b.Key)) })
	page.Objects = slices.CompactFunc(page.Objects, func(a, b objects.Info) bool { return a.Key == b.Key })
	return page
}

// globs escapes the special characters of Redis patterns.
var globs = strings.NewReplacer(`\`, `\\`, `*`, `\*`, `?`, `\?`, `[`, `\[`, `]`, `\]`)

// scan makes one SCAN step and returns the next position. The result is invalid if next
// and at name different servers.
func (b *Backend) scan(ctx context.Context, at position, opts objects.ListOptions) (infos []objects.Info, next position, err error) {
	match, kind := b.space.value+globs.Replace(opts.Prefix)+"*", "string"
	if at.pass == passLarge {
		match, kind = b.space.meta+globs.Replace(opts.Prefix)+"*", "hash"
	}
	count := int64(max(scanCount, opts.Limit))
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
		var names []string
		names, next, err = scanOnce(ctx, rdb, at, match, count, kind)
		if err != nil {
			return err
		}
		infos, err = b.describeScanned(ctx, rdb, at.pass, names)
		return err
	})
	return infos, next, err
}

// scanOnce calls SCAN and reads the server's run ID on the same connection.
func scanOnce(ctx context.Context, rdb *redis.Client, at position, match string, count int64, kind string) ([]string, position, error) {
	p := rdb.Pipeline()
	info := p.Info(ctx, "server")
	scan := p.ScanType(ctx, at.cursor, match, count, kind)
	if _, err := p.Exec(ctx); err != nil {
		return nil, at, err
	}
	id := redisinfo.Field(info.Val(), "run_id")
	names, cursor := scan.Val()
	return names, position{at.pass, cursor, id}, nil
}

// describeScanned returns the objects that a pass lists among the scanned names.
func (b *Backend) describeScanned(ctx context.Context, rdb *redis.Client, pass string, names []string) ([]objects.Info, error) {
	prefix := b.space.value
	if pass == passLarge {
		prefix = b.space.meta
	}
	var keys []objects.Key
	for _, name := range names {
		if key := objects.Key(strings.TrimPrefix(name, prefix)); checkKey(key) == nil {
			keys = append(keys, key)
		}
	}
	all, err := b.describe(ctx, rdb, keys)
	var infos []objects.Info
	for _, d := range all {
		if d.exists && d.large == (pass == passLarge) {
			infos = append(infos, d.info)
		}
	}
	return infos, err
}

// keyInfo is what a listing knows about a key.
type keyInfo struct {
	info   objects.Info
	exists bool
	large  bool // the second pass lists it
}

// describeBatch limits the keys per call of describeScript, which blocks Redis while it runs.
const describeBatch = 200

// describe fetches the metadata of keys. It sees each key in one state.
func (b *Backend) describe(ctx context.Context, rdb *redis.Client, keys []objects.Key) ([]keyInfo, error) {
	all := make([]keyInfo, 0, len(keys))
	for batch := range slices.Chunk(keys, describeBatch) {
		var names []string
		for _, key := range batch {
			names = append(names, b.space.valueKey(key), b.space.metaKey(key))
		}

		answer, err := describeScript.RunRO(ctx, rdb, names, metaFields).Slice()
		if err != nil {
			return nil, err
		}

		for i, key := range batch {
			length, _ := answer[2*i].(int64)
			fields, _ := answer[2*i+1].([]any)
			all = append(all, keyInfoOf(key, length, fields))
		}
	}
	return all, nil
}

// keyInfoOf interprets an answer of describeScript. It trusts the metadata if the recorded size matches
// the length of the value.
func keyInfoOf(key objects.Key, length int64, fields []any) keyInfo {
	m, err := parseMeta(key, fields)
	hasValue := length != noValue

	switch {
	case length == noObject:
		return keyInfo{}
	case err != nil || fields == nil:
		return keyInfo{objects.Info{Key: key, Damaged: true}, true, !hasValue}
	case !hasValue && m != nil && m.parts > 0:
		return keyInfo{m.info, true, true}
	case hasValue && m != nil && m.parts == 0 && m.info.Size == length:
		return keyInfo{m.info, true, m.wasLarge}
	case hasValue:
		return keyInfo{objects.Info{Key: key, Size: length, Foreign: true}, true, false}
	}
	return keyInfo{}
}
