package jobexec

import (
	"io"
	"testing"
	"time"
)

// A pager may keep the reader waiting for longer than close does.
func TestPipesLoseNothingOfASlowReader(t *testing.T) {
	var p pipes
	var got []byte
	isLate := make(chan struct{})

	w := p.open(func(r io.Reader) {
		<-isLate
		got, _ = io.ReadAll(r)
	})
	w.WriteString("the traceback")
	p.readers[0].SetReadDeadline(time.Unix(1, 0))

	close(isLate)
	p.reading.Wait()
	p.close()
	if string(got) != "the traceback" {
		t.Errorf("got %q, want what was in the pipe", got)
	}
}
