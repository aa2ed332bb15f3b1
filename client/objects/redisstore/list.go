package redisstore

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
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

// parsePosition is the inverse of String. It also accepts the cursors of older agents,
// which do not name the server.
func parsePosition(s string) (position, error) {
	if s == "" {
		return start, nil
	}
	digits, server, _ := strings.Cut(s[1:], "@")
	cursor, err := strconv.ParseUint(digits, 10, 64)
	if pass := s[:1]; err == nil && (pass == passStrings || pass == passLarge) {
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
			return sorted(page), nil
		}
		if at.cursor == 0 {
			at.pass = passLarge
		}
		if len(page.Objects) >= opts.Limit {
			break
		}
	}
	page.Next = at.String()
	return sorted(page), nil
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
	match, kind := globs.Replace(opts.Prefix)+"*", "string"
	if at.pass == passLarge {
		match, kind = metaPrefix+match, "hash"
	}
	count := int64(max(scanCount, opts.Limit))
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
		var names []string
		names, next, err = scanOnce(ctx, rdb, at, match, count, kind)
		if err != nil {
			return err
		}
		infos, err = describe(ctx, rdb, at.pass, names)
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
	_, id, _ := strings.Cut(info.Val(), "run_id:")
	id, _, _ = strings.Cut(id, "\r\n")
	names, cursor := scan.Val()
	return names, position{at.pass, cursor, id}, nil
}

// describe fetches the metadata of scanned keys. It trusts the metadata if the recorded
// size matches the length of the value.
func describe(ctx context.Context, rdb *redis.Client, pass string, names []string) ([]objects.Info, error) {
	names = slices.DeleteFunc(names, func(n string) bool { return pass == passStrings && strings.HasPrefix(n, reserved) })
	if len(names) == 0 {
		return nil, nil
	}
	hashes := make([]*redis.SliceCmd, len(names))
	sizes := make([]*redis.IntCmd, len(names))
	alive := make([]*redis.IntCmd, len(names))
	_, err := rdb.Pipelined(ctx, func(p redis.Pipeliner) error {
		for i, name := range names {
			names[i] = strings.TrimPrefix(name, metaPrefix)
			hashes[i] = p.HMGet(ctx, metaPrefix+names[i], metaFields...)
			alive[i] = p.Exists(ctx, names[i])
			sizes[i] = p.StrLen(ctx, names[i])
		}
		return nil
	})
	if err != nil && !redis.HasErrorPrefix(err, "WRONGTYPE") {
		return nil, err
	}
	var infos []objects.Info
	for i, name := range names {
		key := objects.Key(name)
		m, err := parseMeta(key, hashes[i].Val())
		if err != nil {
			m = nil // a read will report the damage
		}
		there := alive[i].Val() > 0
		isString := there && sizes[i].Err() == nil
		oneKey := isString && m != nil && m.parts == 0 && m.info.Size == sizes[i].Val()
		large := m != nil && m.parts > 0 && !there || oneKey && m.wasLarge
		switch {
		case large != (pass == passLarge): // the other pass lists it
		case large, oneKey:
			infos = append(infos, m.info)
		case isString:
			infos = append(infos, objects.Info{Key: key, Size: sizes[i].Val(), Foreign: true})
		}
	}
	return infos, nil
}

// Sweep removes metadata whose value another program overwrote or deleted. It resumes
// where the previous call stopped. It ignores the ages: uploads and replaced parts expire
// in Redis as set in Config.
func (b *Backend) Sweep(ctx context.Context, _ objects.SweepAges) (objects.Swept, error) {
	var s objects.Swept
	b.mu.Lock()
	at := b.sweepFrom
	b.mu.Unlock()
	for range scanRounds {
		next, err := b.sweepRound(ctx, at, &s)
		if err != nil {
			return s, err
		}
		if at.cursor != 0 && next.server != at.server {
			next.cursor = 0 // another server: the next call begins anew
		}
		if at = next; at.cursor == 0 {
			break
		}
	}
	b.mu.Lock()
	b.sweepFrom = at
	b.mu.Unlock()
	return s, nil
}

func (b *Backend) sweepRound(ctx context.Context, at position, s *objects.Swept) (next position, err error) {
	err = b.read(ctx, func(ctx context.Context, rdb *redis.Client) (err error) {
		var names []string
		names, next, err = scanOnce(ctx, rdb, at, metaPrefix+"*", 10*scanCount, "hash")
		if err != nil {
			return err
		}
		for _, name := range names {
			key := strings.TrimPrefix(name, metaPrefix)
			gone, err := tidyScript.Run(ctx, rdb, []string{key, name}, b.cfg.ReadGrace.Milliseconds()).Int()
			if err != nil {
				return err
			}
			s.Stale += gone
		}
		return nil
	})
	return next, err
}
