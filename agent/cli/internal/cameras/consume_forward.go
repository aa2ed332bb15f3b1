package cameras

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/framedb/framedb/agent/cli/internal/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
)

// maxPrinted bounds the output of --exec with --forward. It leaves room for indented JSON.
const maxPrinted = 8 * wire.MaxForwardedMeta

// forwardFrame runs the command, and forwards the frame with its output. Output that cannot be a
// meta counts as a failure of the command.
func forwardFrame(ctx context.Context, s *command.Session, command string, f *client.Frame) error {
	var out printed
	if err := execFrame(ctx, s, command, f, &out); err != nil {
		return err
	}
	var err error
	switch meta := bytes.TrimSpace(out.text); {
	case len(out.text) > maxPrinted:
		err = wire.Errorf(wire.CodeTooLarge, "it has more than %d bytes: print at most %d bytes of JSON", maxPrinted, wire.MaxForwardedMeta)
	case len(meta) == 0:
	case !json.Valid(meta):
		err = wire.Errorf(wire.CodeInvalidArgument, "%.100q is not JSON: print one value, such as {}, and send messages to stderr", meta)
	default:
		err = f.Forward(ctx, json.RawMessage(meta))
	}
	if !errors.Is(err, wire.ErrInvalidArgument) && !errors.Is(err, wire.ErrTooLarge) {
		return err
	}
	fmt.Fprintf(s.Cmd.ErrOrStderr(), "framedb: cannot forward frame %s with the output of --exec: %v\n", f.ID, err)
	return fmt.Errorf("%w: cannot forward its output: %v", errRedeliver, err)
}

// printed keeps a command's output up to one byte beyond maxPrinted, and discards the rest.
type printed struct{ text []byte }

func (p *printed) Write(b []byte) (int, error) {
	p.text = append(p.text, b[:min(len(b), maxPrinted+1-len(p.text))]...)
	return len(b), nil
}
