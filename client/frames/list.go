package frames

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redismaster"
	"github.com/framedb/framedb/internal/memory/resp"
)

// scanCount is how many keys Redis looks at for each SCAN: about 200 µs of its
// time.
const scanCount = "1000"

// defaultList is the default limit of List.
const defaultList = 1000

// List returns up to limit frames of a source in key order, and the cursor of the next
// page. The cursor is empty on the last page. A limit of 0 means 1,000; the maximum is
// wire.MaxPage. A frame that exists during the whole listing is listed exactly once. The
// first, second and last page scan every key of the cluster, in small steps; the pages
// between them reuse the second scan.
//
// Errors: ErrInvalidArgument (source, cursor or limit), ErrUnavailable.
func (c *Cluster) List(ctx context.Context, source wire.SourceID, cursor string, limit int) ([]wire.FrameInfo, string, error) {
	after, err := checkList(source, cursor, limit)
	if err != nil {
		return nil, "", err
	}
	limit = cmp.Or(limit, defaultList)
	if l := c.cached().listings.take(cursor); l != nil && l.end(limit) < len(l.keys) {
		// An empty page means that the frames were deleted since the scan.
		if infos, next, err := c.nextPage(ctx, l, limit); err != nil || len(infos) > 0 {
			return infos, next, err
		}
	}
	var l *listing
	err = c.client().Do(ctx, true, func(cn *redismaster.Conn) error {
		l = newListing(source, after, limit)
		return l.scan(ctx, cn)
	})
	if err != nil {
		return nil, "", err
	}
	return c.nextPage(ctx, l, limit)
}

// nextPage describes the next frames of a listing and caches the rest of it.
func (c *Cluster) nextPage(ctx context.Context, l *listing, limit int) (infos []wire.FrameInfo, next string, err error) {
	p := l.cut(limit)
	err = c.client().Do(ctx, true, func(cn *redismaster.Conn) (err error) {
		infos, err = p.describe(ctx, cn)
		return err
	})
	if err == nil && (len(l.keys) > 0 || l.bound != nil) {
		next = encodeCursor(p.frames[len(p.frames)-1])
		c.cached().listings.keep(next, l)
	}
	return infos, next, err
}

func checkList(source wire.SourceID, cursor string, limit int) (after *wire.FrameKey, err error) {
	if err := source.Validate(); err != nil {
		return nil, wire.InField("source", err)
	}
	if limit < 0 || limit > wire.MaxPage {
		return nil, wire.InField("limit", wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to %d", limit, wire.MaxPage))
	}
	if cursor == "" {
		return nil, nil
	}
	if after, err = decodeCursor(cursor); err != nil || after.Source() != source {
		return nil, wire.InField("cursor", wire.Errorf(wire.CodeInvalidArgument, "not a cursor of source %q; use the one from the previous page", source))
	}
	return after, nil
}

// The cursor is the count key of the last frame that was listed, in base64.
func encodeCursor(k wire.FrameKey) string {
	return base64.RawURLEncoding.EncodeToString([]byte(k.Count()))
}

func decodeCursor(s string) (*wire.FrameKey, error) {
	b, err := base64.RawURLEncoding.DecodeString(s)
	if err != nil {
		return nil, err
	}
	k, ok := wire.ParseCountKey(string(b))
	if !ok {
		return nil, wire.ErrInvalidArgument
	}
	return &k, nil
}

func compareKeys(a, b wire.FrameKey) int {
	return cmp.Or(strings.Compare(a.Prefix, b.Prefix), cmp.Compare(a.Number, b.Number))
}

// page holds the frames of one answer and the sizes that the scan found for them.
type page struct {
	frames []wire.FrameKey
	sizes  map[wire.FrameKey][]string
}

func (l *listing) scan(ctx context.Context, cn *redismaster.Conn) error {
	defer l.trim()
	return scanAll(ctx, cn, []string{"SCAN"}, "*"+escapeGlob(string(l.source)+"?")+"*", l.add)
}

// scanAll runs a SCAN or SSCAN command to its end and calls found for each match,
// possibly more than once.
func scanAll(ctx context.Context, cn *redismaster.Conn, command []string, pattern string, found func(string)) error {
	for cursor := "0"; ; {
		var reply any
		err := cn.WithContext(ctx, func() (err error) {
			reply, err = cn.Do(append(slices.Clip(command), cursor, "MATCH", pattern, "COUNT", scanCount)...)
			return err
		})
		if err != nil {
			return err
		}
		parts, _ := reply.([]any)
		if len(parts) != 2 {
			return resp.ErrProtocol
		}
		for _, element := range redismaster.Strings(parts[1]) {
			found(element)
		}
		if cursor, _ = parts[0].(string); cursor == "0" || cursor == "" {
			return nil
		}
	}
}

// describe reads the counts and lengths. It omits frames that were deleted since the scan.
func (p *page) describe(ctx context.Context, cn *redismaster.Conn) ([]wire.FrameInfo, error) {
	infos := []wire.FrameInfo{}
	for part := range slices.Chunk(p.frames, 256) {
		end := cn.Within(ctx, redismaster.StallTimeout)
		described, err := p.describePart(cn, part)
		if !end() {
			cn.Broken = true
			if err == nil {
				err = ctx.Err()
			}
		}
		if err != nil {
			return nil, err
		}
		infos = append(infos, described...)
	}
	return infos, nil
}

func (p *page) describePart(cn *redismaster.Conn, keys []wire.FrameKey) ([]wire.FrameInfo, error) {
	for _, k := range keys {
		cn.Command("GET", k.Count())
		cn.Command("GETRANGE", DescriptorKey(k), "0", strconv.Itoa(maxDescriptor-1))
		for _, size := range p.sizes[k] {
			cn.Command("EXISTS", k.Data(size))
			cn.Command("STRLEN", k.Data(size))
		}
	}
	if err := cn.Flush(); err != nil {
		return nil, err
	}
	var infos []wire.FrameInfo
	for _, k := range keys {
		info := wire.FrameInfo{Frame: k.String(), Count: -1, Sizes: map[string]int64{}}
		count, err := shortReply(cn)
		if err != nil {
			return nil, err
		}
		local, err := cn.Reply(maxDescriptor)
		if err != nil && resp.CodeOf(err) == "" {
			return nil, err
		}
		if text, _ := local.(string); count != nil {
			maps.Copy(info.Sizes, ParseDescriptor([]byte(text)).Sizes)
		}
		if text, ok := count.(string); ok {
			if n, err := strconv.ParseInt(text, 10, 64); err == nil {
				info.Count = n
			}
		}
		for _, size := range p.sizes[k] {
			exists, err := shortReply(cn)
			if err != nil {
				return nil, err
			}
			length, err := shortReply(cn)
			if err != nil {
				return nil, err
			}
			if exists == int64(1) {
				info.Sizes[size], _ = length.(int64)
			}
		}
		if count != nil || len(info.Sizes) > 0 {
			infos = append(infos, info)
		}
	}
	return infos, nil
}

// shortReply reads an integer or a short string. It returns nil for an error reply.
func shortReply(cn *redismaster.Conn) (any, error) {
	reply, err := cn.Reply(64)
	if resp.CodeOf(err) != "" {
		return nil, nil
	}
	return reply, err
}

// escapeGlob makes SCAN take s literally.
func escapeGlob(s string) string {
	var b strings.Builder
	for _, c := range []byte(s) {
		if strings.IndexByte(`*?[]^-\`, c) >= 0 {
			b.WriteByte('\\')
		}
		b.WriteByte(c)
	}
	return b.String()
}
