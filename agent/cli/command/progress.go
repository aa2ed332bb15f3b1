package command

import (
	"fmt"
	"io"
	"strings"
	"time"
)

const (
	BarWidth = 30
	// barPause keeps a fast job from spending its time on drawing.
	barPause = 100 * time.Millisecond
)

// Progress is a bar on stderr. The methods of a nil progress do nothing.
type Progress struct {
	w     io.Writer
	label string
	drawn time.Time
	last  string
}

// Progress returns a new progress bar, or nil if stderr is not a terminal.
func (s *Session) Progress(label string) *Progress {
	w := s.Cmd.ErrOrStderr()
	if !s.Terminal(w) {
		return nil
	}
	return &Progress{w: w, label: label}
}

// Set shows the progress, followed by a short note.
func (p *Progress) Set(done, total int, note string) {
	if p == nil {
		return
	}
	p.draw(int64(done), int64(total), fmt.Sprintf("%d/%d %s", done, total, note))
}

// SetBytes is like set, but formats the amounts as bytes. A negative total means that the
// total is unknown.
func (p *Progress) SetBytes(done, total int64, note string) {
	if p == nil {
		return
	}
	text := FormatBytes(done)
	if total >= 0 {
		text += "/" + FormatBytes(total)
	}
	p.draw(done, total, text+" "+note)
}

func (p *Progress) draw(done, total int64, text string) {
	now := time.Now()
	if done != total && now.Sub(p.drawn) < barPause {
		return
	}
	line := fmt.Sprintf("%s [%s] %s", p.label, BarOf(done, total, BarWidth), text)
	if line != p.last {
		fmt.Fprintf(p.w, "\r%s\x1b[K", line)
	}
	p.drawn, p.last = now, line
}

// BarOf returns the inside of a bar.
func BarOf(done, total int64, width int) string {
	filled := 0
	if total > 0 {
		filled = int(float64(min(done, total)) / float64(total) * float64(width))
	}
	return strings.Repeat("=", filled) + strings.Repeat(" ", width-filled)
}

// Finish erases the bar.
func (p *Progress) Finish() {
	if p != nil && p.last != "" {
		fmt.Fprint(p.w, "\r\x1b[K")
		p.last = ""
	}
}
