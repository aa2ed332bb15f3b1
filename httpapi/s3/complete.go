package s3

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/objectguard"
)

// part is an entry of the list that completes an upload.
type part struct {
	number int
	etag   string
	fields map[string]string // all elements of the entry
	// These fields describe the stored part. findParts sets them.
	key    objects.Key
	size   int64
	sum    objects.Sum
	stored digests
}

// parseParts checks the form of a part list. It also returns the ETag of the object: the MD5
// of the parts' MD5s, and their number.
func parseParts(items []map[string]string) (parts []part, etag string, err error) {
	digest := md5.New()
	for i, item := range items {
		number, err := strconv.Atoi(strings.TrimSpace(item["PartNumber"]))
		if err != nil {
			return nil, "", malformedXML.errorf("entry %d of the list has no valid <PartNumber>", i+1)
		}
		if i > 0 && number <= parts[i-1].number {
			return nil, "", invalidPartOrder.errorf("part %d follows part %d: list the parts in ascending order", number, parts[i-1].number)
		}
		p := part{number: number, etag: strings.Trim(strings.TrimSpace(item["ETag"]), `"`), fields: item}
		sum, _ := hex.DecodeString(p.etag) // an invalid ETag matches no stored part
		digest.Write(sum)
		parts = append(parts, p)
	}
	return parts, fmt.Sprintf("%x-%d", digest.Sum(nil), len(parts)), nil
}

// completeUpload joins the parts into one ordinary object. It can be repeated, also while an
// earlier attempt is still running, because the object records the upload's ID. A repetition at
// the same agent waits for that attempt.
func (c *call) completeUpload() error {
	// In this call, the checksum header describes the object instead of the body.
	objectSum, err := parseChecksum(c.r.Header)
	if err != nil {
		return err
	}
	c.r.Header.Del(checksumPrefix + objectSum.algorithm)
	doc, err := c.document("CompleteMultipartUpload", "Part", maxParts)
	if err != nil {
		return err
	}
	parts, etag, err := parseParts(doc.items)
	if err != nil {
		return err
	}
	want := digests{etag: etag, checksum: objectSum, upload: string(c.uploadID())}
	return c.respondSlowly("CompleteMultipartUploadResult", func() (any, error) {
		h := c.r.Header
		same := fmt.Sprintf("%q", []string{c.bucket, string(c.key), want.upload, etag, objectSum.value, h.Get("If-Match"), h.Get("If-None-Match"), h.Get("X-Amz-Mp-Object-Size")})
		_, err, _ := c.completions.Do(same, func() (any, error) { return nil, c.complete(parts, want) })
		return struct{ Location, Bucket, Key, ETag string }{escapePath(c.r.URL.Path), c.bucket, string(c.key), want.quotedETag()}, err
	})
}

// complete continues if the client disconnects, because a large upload takes longer than many
// clients wait. Without a client, it ends when the agent stops.
func (c *call) complete(parts []part, want digests) error {
	ctx, cancel := context.WithCancel(context.WithoutCancel(c.ctx))
	defer cancel()
	client := c.ctx
	defer context.AfterFunc(c.cfg.Stopping, func() { context.AfterFunc(client, cancel) })()
	c.ctx = ctx
	defer func() { c.ctx = client }()
	if !c.isComplete(want) {
		// An attempt at another agent may have finished and deleted the parts.
		if err := c.joinParts(parts, want); err != nil && !c.isComplete(want) {
			return err
		}
	}
	if err := c.removeUpload(); err != nil {
		c.cfg.Logger.Warn("cannot delete the parts of a completed upload; they will expire", "framedb", c.bucket, "key", c.key, "err", err)
	}
	return nil
}

// isComplete reports whether the object is known to be the result of this upload.
func (c *call) isComplete(want digests) bool {
	info, err := c.store.Stat(c.ctx, c.key)
	got := digestsOf(&info)
	return err == nil && got.upload == want.upload && got.etag == want.etag && c.uploadID().valid()
}

func (c *call) joinParts(parts []part, want digests) error {
	record, err := c.record()
	if err != nil {
		return err
	}
	size, err := c.findParts(parts)
	if err != nil {
		return err
	}
	opts := objects.PutOptions{Size: &size, ContentType: record.ContentType, User: maps.Clone(record.User)}
	delete(opts.User, metaKey)
	if opts.Condition, err = c.writeCondition(); err != nil {
		return err
	}
	if err := c.reserve(c.copyMemory(size)); err != nil {
		return err
	}
	joined := &partsReader{ctx: c.ctx, store: c.store.Hidden(), parts: parts}
	defer joined.close()
	if want.checksum.algorithm == "" || isComposite(want.checksum, parts) {
		want.checksum = checksum{}
	} else {
		joined.checksum, joined.digest = want.checksum, algorithms[want.checksum.algorithm]()
	}
	opts.UserAtEnd = want.entries
	_, err = c.put(c.store, c.key, objectguard.FromReserved, joined, opts)
	return err
}

// findParts compares the list with the stored parts, and returns the size of the object.
func (c *call) findParts(parts []part) (size int64, err error) {
	err = eachObject(c.ctx, c.store.Hidden(), c.uploadID().partsPrefix(), func(info *objects.Info) {
		if i, listed := slices.BinarySearchFunc(parts, partNumber(info.Key), func(p part, n int) int { return cmp.Compare(p.number, n) }); listed {
			parts[i].key, parts[i].size, parts[i].sum, parts[i].stored = info.Key, info.Size, info.Sum, digestsOf(info)
		}
	})
	if err != nil {
		return 0, err
	}
	for i, p := range parts {
		if p.key == "" {
			return 0, invalidPart.errorf("part %d was not uploaded", p.number)
		}
		if listed := p.fields[p.stored.checksum.elementName()]; p.stored.etag != p.etag || listed != "" && listed != p.stored.checksum.value {
			return 0, invalidPart.errorf("part %d has another ETag or checksum than the list says", p.number)
		}
		if p.size < minPartSize && i < len(parts)-1 {
			return 0, entityTooSmall.errorf("part %d has %d bytes: each part but the last needs at least %d", p.number, p.size, minPartSize)
		}
		size += p.size
	}
	if err := c.checkSize(size); err != nil {
		return 0, err
	}
	if announced := c.r.Header.Get("X-Amz-Mp-Object-Size"); announced != "" && announced != strconv.FormatInt(size, 10) {
		return 0, invalidRequest.errorf("the parts have %d bytes, which is not x-amz-mp-object-size", size)
	}
	return size, nil
}

// isComposite reports whether objectSum is the checksum of the parts' checksums. Otherwise it
// must be the checksum of the object's bytes. Clients do not reliably say which they send.
func isComposite(objectSum checksum, parts []part) bool {
	digest := algorithms[objectSum.algorithm]()
	for _, p := range parts {
		sum, _ := base64.StdEncoding.DecodeString(p.stored.checksum.value) // verified when it was stored
		digest.Write(sum)
	}
	return strings.TrimSuffix(objectSum.value, fmt.Sprint("-", len(parts))) == base64.StdEncoding.EncodeToString(digest.Sum(nil))
}

// partsReader reads the parts one after the other. It fails if a part has changed since
// findParts, or if the bytes do not match the checksum.
type partsReader struct {
	ctx      context.Context
	store    *objects.Store
	parts    []part          // those not read to their end
	current  *objects.Reader // of parts[0], or nil
	checksum checksum
	digest   hash.Hash // nil without a checksum
}

func (r *partsReader) Read(p []byte) (int, error) {
	for len(r.parts) > 0 {
		n, err := r.readPart(p)
		if r.digest != nil {
			r.digest.Write(p[:n])
		}
		if isMissing(err) || errors.Is(err, wire.ErrPrecondition) || errors.Is(err, wire.ErrConflict) {
			return n, invalidPart.errorf("part %d was replaced or deleted during the completion", r.parts[0].number)
		}
		if err != io.EOF {
			return n, err
		}
		r.close()
		if r.parts = r.parts[1:]; n > 0 {
			return n, nil
		}
	}
	if r.digest != nil {
		if err := r.checksum.verify(r.digest.Sum(nil)); err != nil {
			return 0, err
		}
	}
	return 0, io.EOF
}

func (r *partsReader) readPart(p []byte) (n int, err error) {
	if r.current == nil {
		if r.current, err = r.store.Get(r.ctx, r.parts[0].key, objects.GetOptions{IfMatch: []objects.Sum{r.parts[0].sum}}); err != nil {
			return 0, err
		}
	}
	return r.current.Read(p)
}

func (r *partsReader) close() {
	if r.current != nil {
		r.current.Close()
		r.current = nil
	}
}
