package personal

import (
	"context"
	"errors"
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
	if program == "" {
		var err error
		if program, err = h.findProgram(); err != nil {
			return err
		}
	}

	_, err := exec.CommandContext(ctx, program, "agent", "start").Output()
	exit, hasRun := errors.AsType[*exec.ExitError](err)

	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case hasRun && len(exit.Stderr) > 0:
		return wire.Errorf(wire.CodeUnavailable, "%s", strings.TrimPrefix(strings.TrimSpace(string(exit.Stderr)), "framedb: "))
	}
	return wire.Errorf(wire.CodeUnavailable, "the personal agent cannot start: %s agent start: %v", program, err)
}

func (h Home) findProgram() (string, error) {
	if _, err := os.Stat(h.Program()); err == nil && CheckOwn(string(h)) == nil {
		return h.Program(), nil
	}

	program, err := exec.LookPath("framedb")
	if err != nil {
		return "", wire.Errorf(wire.CodeUnavailable,
			"the personal agent needs the program framedb, which is not in PATH: install it, or name a running agent in FRAMEDB_ADDR")
	}
	return program, nil
}
