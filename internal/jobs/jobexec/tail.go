package jobexec

import "strings"

// maxTail fits into the 2 KiB that are kept of a failure's message.
const maxTail = 1900

// tail keeps the end of what is written to it.
type tail struct {
	text  []byte
	isCut bool
}

func (t *tail) Write(p []byte) (int, error) {
	t.text = append(t.text, p...)
	if extra := len(t.text) - maxTail; extra > 0 {
		t.text, t.isCut = append(t.text[:0], t.text[extra:]...), true
	}
	return len(p), nil
}

func (t *tail) String() string {
	text := strings.TrimSpace(strings.ToValidUTF8(string(t.text), "?"))
	if t.isCut {
		return "… " + text
	}
	return text
}
