package s3

import (
	"cmp"
	"encoding/xml"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/objects"
)

type partEntry struct {
	PartNumber   int
	LastModified string
	ETag         string
	Size         int64
	Checksum     *checksumElement
}

// checksumElement is an element such as <ChecksumCRC32>.
type checksumElement struct {
	XMLName xml.Name
	Value   string `xml:",chardata"`
}

// elementName returns the name of the checksum in XML.
func (c checksum) elementName() string { return "Checksum" + strings.ToUpper(c.algorithm) }

func (c checksum) element() *checksumElement {
	if c.algorithm == "" {
		return nil
	}
	return &checksumElement{xml.Name{Local: c.elementName()}, c.value}
}

func (c *call) listParts() error {
	result := struct {
		Bucket               string
		Key                  objects.Key
		UploadID             uploadID `xml:"UploadId"`
		Initiator, Owner     owner
		StorageClass         string
		PartNumberMarker     int
		NextPartNumberMarker int
		MaxParts             int
		IsTruncated          bool
		Part                 []partEntry
	}{Bucket: c.bucket, Key: c.key, UploadID: c.uploadID(), Initiator: bucketOwner, Owner: bucketOwner, StorageClass: storageClass}
	var limitErr, markerErr error
	result.MaxParts, limitErr = c.limit("max-parts", objects.MaxPage)
	result.PartNumberMarker, markerErr = c.number("part-number-marker", 0)
	_, err := c.record()
	if err := cmp.Or(limitErr, markerErr, err); err != nil {
		return err
	}
	var page objects.Page
	if result.MaxParts > 0 {
		after := result.UploadID.partKey(min(result.PartNumberMarker, maxParts))
		if page, err = c.list(c.store.Hidden(), objects.ListOptions{Prefix: result.UploadID.partsPrefix(), After: string(after), Limit: result.MaxParts}); err != nil {
			return err
		}
	}
	for _, part := range page.Objects {
		d, number := digestsOf(&part), partNumber(part.Key)
		result.Part = append(result.Part, partEntry{number, xmlTime(part.Modified), d.quotedETag(), part.Size, d.checksum.element()})
		result.NextPartNumberMarker = number
	}
	result.IsTruncated = page.Next != ""
	return c.respond("ListPartsResult", result)
}

// uploadEntry is an upload or, without an ID, a folder of uploads.
type uploadEntry struct {
	Key              string
	UploadID         string `xml:"UploadId"`
	Initiated        string
	Initiator, Owner owner
	StorageClass     string
}

func compareUploads(a, b uploadEntry) int {
	return cmp.Or(strings.Compare(a.Key, b.Key), strings.Compare(a.UploadID, b.UploadID))
}

func (c *call) listUploads() error {
	limit, err := c.limit("max-uploads", objects.MaxPage)
	if err != nil {
		return err
	}
	prefix, delimiter := c.query.Get("prefix"), c.query.Get("delimiter")
	after := uploadEntry{Key: c.query.Get("key-marker"), UploadID: c.query.Get("upload-id-marker")}
	entries, err := c.firstUploads(prefix, delimiter, after, limit+1)
	if err != nil {
		return err
	}
	result := struct {
		Bucket, Prefix, KeyMarker, NextKeyMarker string
		UploadIDMarker                           string `xml:"UploadIdMarker"`
		NextUploadIDMarker                       string `xml:"NextUploadIdMarker"`
		Delimiter, EncodingType                  string `xml:",omitempty"`
		MaxUploads                               int
		IsTruncated                              bool
		Upload                                   []uploadEntry
		CommonPrefixes                           []folderEntry
	}{
		Bucket: c.bucket, Prefix: c.encodeKey(prefix), KeyMarker: c.encodeKey(after.Key), UploadIDMarker: after.UploadID,
		Delimiter: c.encodeKey(delimiter), EncodingType: c.query.Get("encoding-type"), MaxUploads: limit, IsTruncated: limit > 0 && len(entries) > limit,
	}
	for _, entry := range entries[:min(limit, len(entries))] {
		entry.Key = c.encodeKey(entry.Key)
		result.NextKeyMarker, result.NextUploadIDMarker = entry.Key, entry.UploadID
		if entry.UploadID == "" {
			result.CommonPrefixes = append(result.CommonPrefixes, folderEntry{entry.Key})
		} else {
			result.Upload = append(result.Upload, entry)
		}
	}
	return c.respond("ListMultipartUploadsResult", result)
}

// firstUploads returns the first n entries that follow after. Records are stored by ID, so
// it reads all of them.
func (c *call) firstUploads(prefix, delimiter string, after uploadEntry, n int) (entries []uploadEntry, err error) {
	if err := c.reserve(listMemory); err != nil {
		return nil, err
	}
	err = eachObject(c.ctx, c.store.Hidden(), recordPrefix, func(record *objects.Info) {
		key := record.User[metaKey]
		rest, selected := strings.CutPrefix(key, prefix)
		entry := uploadEntry{key, strings.TrimPrefix(string(record.Key), recordPrefix), xmlTime(record.Modified), bucketOwner, bucketOwner, storageClass}
		if folder, _, found := strings.Cut(rest, delimiter); found && delimiter != "" {
			entry = uploadEntry{Key: prefix + folder + delimiter}
		}
		// A key marker without an ID skips all uploads of that key.
		if !selected || compareUploads(entry, after) <= 0 || entry.Key == after.Key && after.UploadID == "" {
			return
		}
		if at, listed := slices.BinarySearchFunc(entries, entry, compareUploads); !listed {
			entries = slices.Insert(entries, at, entry)
			entries = entries[:min(n, len(entries))]
		}
	})
	return entries, err
}
