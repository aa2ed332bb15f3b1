package personal

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Start returns once the personal agent is ready. It runs `framedb agent start`, which does nothing if
// the agent runs. program is that command; if it is empty, Start takes the home's copy or the one in PATH.
//
// Errors: ErrUnavailable with the reason; ctx's.
func (h Home) Start(ctx context.Context, program string) error {
	if program != "" {
		return explainStart(ctx, program, runStart(ctx, program))
	}

	failure := "the personal agent needs the program framedb, which is not in PATH: install it, or name a running agent in FRAMEDB_ADDR"
	if h.hasProgram() {
		// An intact copy explains its failure. A damaged one crashes or removes itself, and another program replaces it.
		err := runStart(ctx, h.Program())
		if err == nil || ctx.Err() != nil || (isRefusal(err) && h.hasProgram()) {
			return explainStart(ctx, h.Program(), err)
		}
		failure = fmt.Sprintf("the personal agent's program %s has failed (%v), and may be damaged: %s", h.Program(), err, RemedyForProgram)
	}

	program, err := exec.LookPath("framedb")
	if err != nil {
		return wire.Errorf(wire.CodeUnavailable, "%s", failure)
	}
	return h.Start(ctx, program)
}

func (h Home) hasProgram() bool {
	_, err := os.Stat(h.Program())
	return err == nil && CheckOwn(string(h)) == nil
}

func runStart(ctx context.Context, program string) error {
	_, err := exec.CommandContext(ctx, program, "agent", "start").Output()
	return err
}

// errorPrefix begins each error that the command prints.
const errorPrefix = "framedb: "

// isRefusal reports whether runStart has failed with the command's own message.
func isRefusal(err error) bool {
	exit, hasRun := errors.AsType[*exec.ExitError](err)
	return hasRun && bytes.HasPrefix(exit.Stderr, []byte(errorPrefix))
}

// explainStart returns the error of Start for that of runStart.
func explainStart(ctx context.Context, program string, err error) error {
	exit, hasRun := errors.AsType[*exec.ExitError](err)

	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case hasRun && len(exit.Stderr) > 0:
		return wire.Errorf(wire.CodeUnavailable, "%s", strings.TrimPrefix(strings.TrimSpace(string(exit.Stderr)), errorPrefix))
	}
	return wire.Errorf(wire.CodeUnavailable, "the personal agent cannot start: %s agent start: %v", program, err)
}
