//go:build !linux

package ingest

import "slices"

// Without mremap, buffers live on the Go heap.

func mapMemory(n int) ([]byte, error) { return make([]byte, n), nil }

func remapMemory(b []byte, n int) ([]byte, error) { return slices.Grow(b, n-len(b))[:n], nil }

func unmapMemory([]byte) {}
