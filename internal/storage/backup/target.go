package backup

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/s3client"
)

// Target is where backups go.
type Target = s3client.Target

func invalid(field, format string, args ...any) error {
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, format, args...))
}
