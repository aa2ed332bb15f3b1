//go:build !linux

package netfs

func kindOf(string) Kind { return Remote }
