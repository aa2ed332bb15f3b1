//go:build !linux

package watch

import (
	"errors"
	"os"
)

// writerOf cannot detect writers on this platform.

func writerOf(string) writer { return writerUnknown }

func openEvents() events { return nil }

func endsWithWrite(os.FileInfo) bool { return false }

// RenameNew is not supported on this platform.
func RenameNew(from, to string) error { return errors.ErrUnsupported }
