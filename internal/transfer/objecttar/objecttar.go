// Package objecttar writes and reads the tar in which an agent sends the objects of a folder.
//
// Each object is a file, or a directory if it is empty and its key ends with a slash. The entry's
// name is safe to extract, and its PAX records have the exact key and the metadata.
//
// Tar programs accept an archive that ends between two entries. So a tar that has failed ends inside
// one: in an object's bytes, or in a header. Python's _storage/tar.py reads the same format.
package objecttar

import (
	"archive/tar"
	"encoding/json"
	"strings"
	"time"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

// ContentType is the media type of a tar.
const ContentType = "application/x-tar"

// The records are extended attributes, because GNU tar prints a warning for each record of another kind.
const (
	recordPrefix   = "SCHILY.xattr.user.framedb."
	recordKey      = recordPrefix + "key"
	recordChecksum = recordPrefix + "checksum"
	recordCRC      = recordPrefix + "crc32"
	// recordLinked is present if recordChecksum is the stamp of a linked file.
	recordLinked = recordPrefix + "linked"
)

// crcFile follows an object whose CRC-32 was not known when its header was written.
const crcFile = ".crc32"

const blockSize = 512

func headerOf(info objects.Info) *tar.Header {
	records := map[string]string{recordKey: string(info.Key), recordChecksum: info.Sum.String()}
	if info.Linked {
		records[recordLinked] = "true"
	}
	if info.ContentType != "" {
		records[recordPrefix+"content_type"] = info.ContentType
	}
	if len(info.User) > 0 {
		user, _ := json.Marshal(info.User) // strings always marshal
		records[recordPrefix+"user"] = string(user)
	}
	addTime(records, "created", info.Created)
	addTime(records, "modified", info.Modified)
	addTime(records, "expires", info.Expires)

	modified := info.Modified
	if modified.IsZero() {
		modified = time.Now() // GNU tar warns of the year 1970
	}

	h := &tar.Header{
		Typeflag: tar.TypeReg, Name: entryName(info.Key, info.Size == 0), Size: info.Size, Mode: 0o644,
		ModTime: modified.Truncate(time.Second), PAXRecords: records, Format: tar.FormatPAX,
	}
	if strings.HasSuffix(h.Name, "/") {
		h.Typeflag, h.Mode = tar.TypeDir, 0o755
	}
	return h
}

func addTime(records map[string]string, name string, at time.Time) {
	if !at.IsZero() {
		records[recordPrefix+name] = at.UTC().Format(wire.TimeFormat)
	}
}

// entryName returns the key as a relative path that stays in its folder, also on Windows. It
// percent-encodes the characters that prevent that. Dropping them would let "a//b" overwrite "a/b".
func entryName(key objects.Key, empty bool) string {
	var name []byte
	start := 0 // of the current segment in name
	for i, c := range []byte(key) {
		endsFile := i == len(key)-1 && !empty
		switch {
		case c == '/' && (len(name) == start || endsFile):
			name = append(name, "%2F"...)
		case c == '/':
			name = append(escapeDots(name, start), c)
			start = len(name)
		case c == '\\':
			name = append(name, "%5C"...)
		case c == ':' && i == 1: // a drive
			name = append(name, "%3A"...)
		default:
			name = append(name, c)
		}
	}
	return string(escapeDots(name, start))
}

// escapeDots encodes the last segment of name, which begins at start, if it is "." or "..".
func escapeDots(name []byte, start int) []byte {
	if segment := string(name[start:]); segment == "." || segment == ".." {
		return append(name[:start], strings.Repeat("%2E", len(segment))...)
	}
	return name
}
