package jobexec

import (
	"cmp"
	"io"
	"os"
	"sync"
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
	p.reading.Go(func() { read(r) })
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
