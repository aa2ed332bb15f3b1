//go:build !unix

package jobwire

// TellStarter does nothing, because `framedb job workers` does not run on this system.
func TellStarter(Report) {}
