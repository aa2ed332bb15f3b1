//go:build !linux

package buckets

import (
	"errors"
	"io"
	"os"
)

func memoryFile(func(io.Writer) error) (*os.File, error) { return nil, errors.ErrUnsupported }
