//go:build !unix

package sharedmem

import (
	"errors"
	"time"
)

// This system passes no descriptors. Supported is false, so clients read from Redis.

// Now returns the time since 1970.
func Now() time.Duration { return time.Duration(time.Now().UnixNano()) }

func controlSpace(int) int              { return 0 }
func rights(int) []byte                 { return nil }
func parseRights([]byte) ([]int, error) { return nil, errors.ErrUnsupported }
func fileSize(int) (int64, error)       { return 0, errors.ErrUnsupported }
func closeFile(int)                     {}
