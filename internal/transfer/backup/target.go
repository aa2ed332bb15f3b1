package backup

import (
	"context"
	"iter"
	"path/filepath"
	"strings"
	"time"
	"unicode"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/lag"
	"github.com/framedb/framedb/internal/persistent/s3client"
)

// Target is where backups go.
type Target = s3client.Target

// medium stores whole objects under keys, in S3 or in a directory. bucket documents the methods.
type medium interface {
	put(ctx context.Context, key string, data []byte, ifAbsent bool) (entityTag, error)
	get(ctx context.Context, key string, buf []byte, limit int64) (data []byte, modified time.Time, err error)
	getStored(ctx context.Context, key string, buf []byte, limit int64) (data []byte, modified time.Time, err error)
	awaitStored(ctx context.Context, key string)
	list(ctx context.Context, prefix string) iter.Seq2[stored, error]
	// Delete succeeds for a missing key.
	Delete(ctx context.Context, key string) error
	Close()
}

// mediumOf also returns the prefix of all keys, which is empty or ends with '/'.
func mediumOf(t Target) (_ medium, root string, err error) {
	if t.Directory != "" {
		return directory{filepath.Clean(t.Directory)}, "", checkDirectory(t)
	}

	client, err := s3client.New(t, requestTries)
	if err != nil {
		return nil, "", err
	}
	return &bucket{Client: client, lag: lag.NewWaiter(lag.Limit)}, client.Root, nil
}

// checkDirectory checks only the syntax, because the disk may be mounted later.
func checkDirectory(t Target) error {
	switch {
	case !filepath.IsAbs(t.Directory) || strings.ContainsFunc(t.Directory, unicode.IsControl):
		return invalid("directory", "%.200q is not an absolute path: give one such as /mnt/backup", t.Directory)
	case t != Target{Name: t.Name, Directory: t.Directory}:
		return invalid("directory", "a directory has no settings of S3: give only name and directory")
	case t.Name == t.Directory: // a personal agent's targets have no other name
		return nil
	}
	return s3client.ValidateName(t.Name)
}

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}
