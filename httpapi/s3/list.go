package s3

import (
	"encoding/base64"
	"strconv"

	"github.com/framedb/framedb/client/objects"
)

// listResult holds what all listings of objects return.
type listResult struct {
	Name           string
	Prefix         string
	Delimiter      string `xml:",omitempty"`
	EncodingType   string `xml:",omitempty"`
	MaxKeys        int
	IsTruncated    bool
	Contents       []objectEntry
	CommonPrefixes []folderEntry
}

type objectEntry struct {
	Key          string
	LastModified string
	ETag         string `xml:",omitempty"`
	Size         int64
	StorageClass string
	UserMetadata *listedMetadata
}

type folderEntry struct{ Prefix string }

// storageClass is the class of all objects.
const storageClass = "STANDARD"

func (c *call) listObjects() error {
	marker := c.query.Get("marker")
	page, next, err := c.listPage(marker)
	if err != nil {
		return err
	}
	page.Prefix = c.query.Get("prefix") // the SDKs do not decode it in this version
	return c.respond("ListBucketResult", struct {
		listResult
		Marker     string
		NextMarker string `xml:",omitempty"`
	}{page, c.encodeKey(marker), c.encodeKey(next)})
}

func (c *call) listObjectsV2() error {
	if c.query.Get("list-type") != "2" {
		return invalidArgument.errorf("list-type must be 2")
	}
	after, token := c.query.Get("start-after"), c.query.Get("continuation-token")
	if token != "" {
		last, err := base64.RawURLEncoding.DecodeString(token)
		if err != nil {
			return invalidArgument.errorf("continuation-token is not valid: give the NextContinuationToken of the previous page")
		}
		after = string(last)
	}
	page, next, err := c.listPage(after)
	if err != nil {
		return err
	}
	result := struct {
		listResult
		KeyCount              int
		StartAfter            string `xml:",omitempty"`
		ContinuationToken     *string
		NextContinuationToken string `xml:",omitempty"`
	}{
		listResult: page, KeyCount: len(page.Contents) + len(page.CommonPrefixes), StartAfter: c.encodeKey(c.query.Get("start-after")),
		NextContinuationToken: base64.RawURLEncoding.EncodeToString([]byte(next)),
	}
	if c.query.Has("continuation-token") {
		result.ContinuationToken = &token
	}
	return c.respond("ListBucketResult", result)
}

// listPage returns the entries that follow after. If more follow, next is the last entry.
func (c *call) listPage(after string) (result listResult, next string, err error) {
	opts := objects.ListOptions{Prefix: c.query.Get("prefix"), Delimiter: c.query.Get("delimiter"), After: after}
	if opts.Limit, err = c.limit("max-keys", objects.MaxPage); err != nil {
		return result, "", err
	}
	withMetadata, err := c.wantsMetadata()
	if err != nil {
		return result, "", err
	}
	var page objects.Page
	if opts.Limit > 0 {
		if page, err = c.list(c.store, opts); err != nil {
			return result, "", err
		}
	}
	if withMetadata {
		page = limitMetadata(page)
	}
	result = listResult{
		Name: c.bucket, Prefix: c.encodeKey(opts.Prefix), Delimiter: c.encodeKey(opts.Delimiter),
		EncodingType: c.query.Get("encoding-type"), MaxKeys: opts.Limit, IsTruncated: page.Next != "",
	}
	for _, info := range c.caller.Scope.Visible(page.Objects) {
		entry := objectEntry{Key: c.encodeKey(string(info.Key)), LastModified: xmlTime(info.Modified), Size: info.Size, StorageClass: storageClass}
		// Clients send a listed ETag back as If-Match, so an unknown one is left out.
		if !info.Foreign && !info.Damaged {
			entry.ETag = digestsOf(&info).quotedETag()
		}
		if withMetadata {
			entry.UserMetadata = listedMetadataOf(&info)
		}
		result.Contents = append(result.Contents, entry)
	}
	for _, folder := range page.Folders {
		result.CommonPrefixes = append(result.CommonPrefixes, folderEntry{c.encodeKey(folder)})
	}
	return result, page.Next, nil
}

// list reads one page, and holds its memory until the call ends or lists again.
func (c *call) list(store *objects.Store, opts objects.ListOptions) (objects.Page, error) {
	if err := c.reserve(listMemory); err != nil {
		return objects.Page{}, err
	}
	return store.ListSorted(c.ctx, opts)
}

// encodeKey applies the request's encoding-type to a key or a part of one.
func (c *call) encodeKey(key string) string {
	if c.query.Get("encoding-type") == "url" {
		return escapePath(key)
	}
	return key
}

// limit parses the size of a page. It is at most maximum, which is also the default.
func (c *call) limit(parameter string, maximum int) (int, error) {
	if encoding := c.query.Get("encoding-type"); encoding != "" && encoding != "url" {
		return 0, invalidArgument.errorf("encoding-type must be url")
	}
	n, err := c.number(parameter, maximum)
	return min(n, maximum), err
}

// number parses a query parameter, or returns absent.
func (c *call) number(parameter string, absent int) (int, error) {
	text := c.query.Get(parameter)
	if text == "" {
		return absent, nil
	}
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, invalidArgument.errorf("%s is %.40q: give a whole number that is not negative", parameter, text)
	}
	return int(n), nil
}
