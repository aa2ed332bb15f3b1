//go:build !linux

package spool

import (
	"math"
	"os"
)

func datasync(f *os.File) error { return f.Sync() }

// freeBytes reports unlimited space on this platform.
func freeBytes(string) (int64, error) { return math.MaxInt64, nil }
