//go:build !unix

package client

import "io/fs"

// fileID returns an ID that no agent sees, because none runs on this system.
func fileID(fs.FileInfo) string { return "0:0" }
