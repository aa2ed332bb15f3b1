package resp

import (
	"syscall"

	"golang.org/x/sys/unix"
)

// pipeSize is how much one pair of system calls can move. The default is 64 KiB.
const pipeSize = 256 << 10

// splice sends the start of value over a unix socket as references to its pages, so that the
// server's read is the only copy. It returns how many bytes it has sent. The caller must write
// the rest as usual, which also reports any error.
//
// The server sees changes to value until it has read those pages, and the caller may reuse value
// as soon as it gives up waiting. The rest is therefore longer than what the socket can hold:
// once it is written, the pages have been read, and before that the command is incomplete.
func splice(raw syscall.RawConn, value []byte) (sent int) {
	var buffer int
	var err error
	if raw.Control(func(fd uintptr) { buffer, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF) }) != nil || err != nil {
		return 0
	}
	end := len(value) - buffer*3/2 // the last packet, of up to half the buffer, may exceed it
	var pipe [2]int
	if end <= 0 || unix.Pipe2(pipe[:], unix.O_CLOEXEC) != nil {
		return 0
	}
	defer unix.Close(pipe[0])
	defer unix.Close(pipe[1])
	unix.FcntlInt(uintptr(pipe[1]), unix.F_SETPIPE_SZ, pipeSize) // a smaller pipe works too
	inPipe := 0
	raw.Write(func(fd uintptr) (done bool) {
		for sent < end {
			if inPipe == 0 {
				pages := unix.Iovec{Base: &value[sent]}
				pages.SetLen(end - sent)
				if inPipe, err = unix.Vmsplice(pipe[1], []unix.Iovec{pages}, unix.SPLICE_F_NONBLOCK); err != nil {
					return true
				}
			}
			n, err := unix.Splice(pipe[0], nil, int(fd), nil, inPipe, unix.SPLICE_F_NONBLOCK)
			if err != nil || n == 0 {
				return err != unix.EAGAIN
			}
			sent, inPipe = sent+int(n), inPipe-int(n)
		}
		return true
	})
	return sent
}
