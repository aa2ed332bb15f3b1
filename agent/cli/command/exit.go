package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client/wire"
)

// The exit codes; rootHelp documents them.
const (
	ExitOK          = 0
	ExitFailed      = 1
	ExitUsage       = 2
	ExitNotFound    = 3
	ExitConflict    = 4
	ExitUnavailable = 5
	ExitDegraded    = 6
)

// usageError reports an invalid command line.
type usageError struct {
	command string // the message refers to this command's help
	err     error
}

func (e *usageError) Error() string { return e.err.Error() }
func (e *usageError) Unwrap() error { return e.err }

// Usage wraps err in a usageError. It returns nil if err is nil.
func Usage(cmd *cobra.Command, err error) error {
	if err == nil {
		return nil
	}
	return &usageError{cmd.CommandPath(), err}
}

func Usagef(cmd *cobra.Command, format string, args ...any) error {
	return Usage(cmd, fmt.Errorf(format, args...))
}

// ExitCode is the one place that maps an error to an exit code.
func ExitCode(err error) int {
	var wrong *usageError
	switch {
	case err == nil:
		return ExitOK
	case errors.As(err, &wrong):
		return ExitUsage
	case errors.Is(err, ErrDegraded):
		return ExitDegraded
	case errors.Is(err, context.DeadlineExceeded):
		return ExitUnavailable
	}
	switch wire.CodeOf(err) {
	case wire.CodeInvalidArgument, wire.CodeMissingField, wire.CodeUnknownField, wire.CodeMalformed:
		return ExitUsage
	case wire.CodeNotFound:
		return ExitNotFound
	case wire.CodeAlreadyExists, wire.CodeConflict, wire.CodeNoLiveNode, wire.CodeNoCluster, wire.CodePrecondition:
		return ExitConflict
	case wire.CodeUnavailable, wire.CodeNoLeader, wire.CodeOutcomeUnknown, wire.CodeOverloaded, wire.CodeTimeout, wire.CodeOperatorMissing:
		return ExitUnavailable
	}
	return ExitFailed
}

// explain returns the message that the user sees for err.
func explain(cmd *cobra.Command, err error) string {
	var wrong *usageError
	switch {
	case errors.As(err, &wrong):
		return fmt.Sprintf("%v\nSee '%s --help'.", err, wrong.command)
	case errors.Is(err, context.Canceled):
		return cmd.CommandPath() + " was interrupted"
	}
	return err.Error()
}

// ErrDegraded is returned by `status --check` when a finding is more than a notice.
var ErrDegraded = errors.New("the deployment is degraded")
