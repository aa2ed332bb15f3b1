//go:build !linux

package cache

import (
	"errors"
	"io"
	"os"
)

func memoryFile(func(io.Writer) error) (*os.File, error) { return nil, errors.ErrUnsupported }
