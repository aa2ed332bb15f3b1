//go:build !linux

package video

import (
	"io"
	"os"
	"os/exec"
)

// tieToParent does nothing here. An orphaned ffmpeg ends at its next write.
func tieToParent(*exec.Cmd) {}

func terminate(cmd *exec.Cmd) { _ = cmd.Process.Signal(os.Interrupt) }

func newPipe(_, _ bool) (io.ReadCloser, *os.File, error) { return os.Pipe() }

func allThreadsSleep(int) (asleep, isKnown bool) { return false, false }

func loadMeter(int) func() float64 { return func() float64 { return 1 } }

func privateMemory(int) int64 { return 0 }
