package jobexec

import (
	"bytes"
	"cmp"
	"errors"
	"io"
	"os"
	"sync"
	"syscall"
	"time"
)

// pipes carries a child's output. With those of package exec, Wait would also wait for what the child leaves behind.
type pipes struct {
	// err is the first error of open.
	err              error
	readers, writers []*os.File
	reading          sync.WaitGroup
}

// open returns the child's end of a new pipe, and calls read with the other in a goroutine.
func (p *pipes) open(read func(io.Reader)) *os.File {
	r, w, err := os.Pipe()
	if err != nil {
		p.err = cmp.Or(p.err, err)
		return nil
	}

	p.readers, p.writers = append(p.readers, r), append(p.writers, w)
	p.reading.Go(func() { read(&pipeReader{pipe: r}) })
	return w
}

// close waits until all is read. It may be called again.
func (p *pipes) close() {
	for i, w := range p.writers {
		w.Close()
		p.readers[i].SetReadDeadline(time.Now().Add(exitGrace)) // a process that has left the group may keep it open
	}

	p.reading.Wait()
	for _, r := range p.readers {
		r.Close()
	}
}

// maxPipeBytes is the most that an unprivileged program can make a pipe hold.
const maxPipeBytes = 1 << 20

// pipeReader ends at its pipe's deadline, but only after the bytes that are in the pipe by then.
type pipeReader struct {
	pipe *os.File
	rest io.Reader // nil before the deadline
}

func (r *pipeReader) Read(buffer []byte) (int, error) {
	if r.rest != nil {
		return r.rest.Read(buffer)
	}

	n, err := r.pipe.Read(buffer)
	if !errors.Is(err, os.ErrDeadlineExceeded) {
		return n, err
	}

	raw, err := r.pipe.SyscallConn()
	if err != nil {
		return 0, err
	}

	// Control ignores the deadline, and the descriptor does not block.
	rest := make([]byte, maxPipeBytes)
	raw.Control(func(descriptor uintptr) { n, _ = syscall.Read(int(descriptor), rest) })
	r.rest = bytes.NewReader(rest[:max(n, 0)])
	return r.rest.Read(buffer)
}
