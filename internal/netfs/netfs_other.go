//go:build !linux

package netfs

func isRemote(string) bool { return true }
