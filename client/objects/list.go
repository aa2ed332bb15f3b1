package objects

import (
	"context"

	"github.com/framedb/framedb/client/wire"
)

// ListOptions asks for a page of objects.
type ListOptions struct {
	// Prefix of the keys; empty for all.
	Prefix string
	// Cursor is Page.Next of the previous page, or empty for the first.
	Cursor string
	// Limit bounds the page, 1 to MaxPage; 0 means MaxPage.
	Limit int
	// After omits the objects and folders that sort at or before it, bytewise.
	After string
	// Delimiter, if not empty, groups keys into Page.Folders. A key is in a folder if the
	// delimiter occurs after the prefix. Such a listing omits frames (see Info.IsFrame).
	Delimiter string
	// Prefetch serves the agent. If it is not nil, it receives the bytes of the page's small objects in a sorted
	// listing, and in any listing of a persistent instance. It is ignored over REST.
	Prefetch *Prefetched `json:"-"`
}

// Prefetched has the bytes that one listing has read along. It is not safe for concurrent use.
type Prefetched struct {
	// Data has the objects whose bytes match the listed size and checksum. The caller gets each other
	// object by itself, and so learns whether it is large, foreign, linked, damaged, replaced or deleted.
	Data map[Key][]byte
	// Left counts the objects at the end of the page that were not considered, because Data was full.
	Left int
}

// MaxPage is the maximum number of objects per page.
const MaxPage = 1000

// Page is a part of a listing.
type Page struct {
	// Objects is sorted by key within the page. Foreign objects have a zero Sum, and an object
	// that another program overwrote may show its old size and checksum. Stat is exact.
	Objects []Info `json:"objects"`
	// Next is the cursor of the next page, or empty on the last. A short or empty page is not
	// necessarily the last.
	Next string `json:"next,omitempty"`
	// Server identifies the Redis process that produced the page. It changes after a failover
	// or restart, which may lose objects. It is empty for a persistent instance and over REST.
	Server string `json:"-"`
	// Folders are the sorted key prefixes up to and including ListOptions.Delimiter.
	Folders []string `json:"folders,omitempty"`
}

// List returns a page of the objects whose keys begin with a prefix. An object that exists
// throughout the listing appears on at least one page, and so does its folder.
//
// Errors besides those of Store: ErrConflict with Field "cursor" if Redis has failed over
// or restarted since the previous page. Start again from the first page.
func (s *Store) List(ctx context.Context, opts ListOptions) (Page, error) {
	if !isKeyPart(opts.Prefix) {
		return Page{}, wire.InField("prefix", wire.Errorf(wire.CodeInvalidArgument, "it is not a valid key prefix"))
	}
	b, opts, err := s.prepareList(ctx, opts)
	if err != nil {
		return Page{}, err
	}
	return b.List(ctx, opts)
}

// ListSorted lists as S3 does. The pages are in byte order, and each but the last has
// exactly Limit objects and folders. Page.Next is the last of them, and serves as the next
// Cursor or After. It omits frames and invalid keys. Its cost depends on the result alone.
//
// In Redis it reads an index. Values from other programs and from older versions of this
// package enter that index at the next Sweep, so use List where no object may be missed.
//
// Errors besides those of Store: ErrForbidden without a direct connection to the instance.
func (s *Store) ListSorted(ctx context.Context, opts ListOptions) (Page, error) {
	b, opts, err := s.prepareList(ctx, opts)
	if err != nil {
		return Page{}, err
	}
	opts.After, opts.Cursor = max(opts.After, opts.Cursor), ""
	if !isKeyPart(opts.Prefix) {
		_, err := b.ListSorted(ctx, ListOptions{Limit: 1}) // reports an unknown instance
		return Page{}, err
	}
	return b.ListSorted(ctx, opts)
}

// prepareList checks the limit and applies its default.
func (s *Store) prepareList(ctx context.Context, opts ListOptions) (Backend, ListOptions, error) {
	if opts.Limit < 0 || opts.Limit > MaxPage {
		return nil, opts, wire.InField("limit", wire.Errorf(wire.CodeInvalidArgument, "give 1 to %d", MaxPage))
	}
	if opts.Limit == 0 {
		opts.Limit = MaxPage
	}
	if !isKeyPart(opts.Delimiter) {
		opts.Delimiter = "\x00" // occurs in no key, and cannot split a character
	}
	b, err := s.space(ctx)
	return b, opts, err
}

func isKeyPart(s string) bool { return len(s) <= MaxKey && printable(s) }
