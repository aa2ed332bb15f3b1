//go:build !unix

package personal

import "io/fs"

func isOwn(fs.FileInfo) bool { return false }
