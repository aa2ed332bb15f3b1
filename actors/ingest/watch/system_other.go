//go:build !linux

package watch

import "os"

// Nothing is known here of who writes a file.

func writerOf(string) writer { return unknown }

func isRemote(string) bool { return true }

func openEvents() events { return nil }

func endsWithWrite(os.FileInfo) bool { return false }
