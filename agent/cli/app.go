package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/text/shell"
)

// app holds the global flags, which all commands share.
type app struct {
	// program is the name that this binary was called by, so that hints can be run as printed.
	program string
	addr    string
	// chosenAddr, if not empty, replaces addr. The command has chosen it, so hints leave it out.
	chosenAddr string
	output     format
	timeout    time.Duration
	// jobsWait, if not 0, replaces statusJobsWait.
	jobsWait time.Duration
	// terminal reports whether a reader or writer is a terminal.
	terminal func(stream any) bool
}

// format is the value of --output.
type format string

const (
	formatTable format = "table"
	formatJSON  format = "json"
)

func (f *format) String() string { return string(cmp.Or(*f, formatTable)) }
func (f *format) Type() string   { return "format" }

func (f *format) Set(s string) error {
	if s != string(formatTable) && s != string(formatJSON) {
		return errors.New("give table or json")
	}
	*f = format(s)
	return nil
}

func isTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

func (a *app) config() client.Config {
	cfg := client.Config{AwaitApplied: true} // the next command must see what this one has changed
	if addr := cmp.Or(a.chosenAddr, a.addr); addr != "" {
		cfg.Addrs = strings.Split(addr, ",")
	}
	return cfg
}

// session is one run of a command that talks to an agent.
type session struct {
	*app
	cmd    *cobra.Command
	client *client.Client
	out    io.Writer
	// closers run at the end.
	closers []func() error
}

// action is the body of a command.
type action func(ctx context.Context, s *session, args []string) error

// run returns a RunE that calls f in a new session, bounded by --timeout. It fails without
// retrying if no agent is reachable.
func (a *app) run(f action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if a.timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, a.timeout)
			defer cancel()
		}
		if err := a.startPersonal(ctx); err != nil {
			return err
		}
		c, err := client.New(a.config())
		if err != nil {
			return usage(cmd, err)
		}
		defer c.Close()
		if err := c.Ping(ctx); err != nil {
			return a.withUnreachableRemedy(ctx, err)
		}
		s := &session{app: a, cmd: cmd, client: c, out: cmd.OutOrStdout()}
		defer s.close()
		return a.addressError(f(ctx, s, args))
	}
}

func (s *session) close() {
	for _, f := range s.closers {
		f()
	}
}

// withUnreachableRemedy adds the remedy to the error for an unreachable agent.
func (a *app) withUnreachableRemedy(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w\nRun as the agent's user, put its socket in a directory that you may enter, or give its host:port with --addr or %s", err, client.EnvAddr)
	}
	err = fmt.Errorf("%w\nYour personal agent, which runs the jobs on directories, is at --addr %s", err, client.PersonalAddr)
	return fmt.Errorf("%w\nStart an agent (%s agent --dev --data-dir DIRECTORY starts one for development), or give its address with --addr or %s", err, shell.Quote(a.program), client.EnvAddr)
}

// commandLine returns the program and its --addr, as the start of a suggested command.
func (a *app) commandLine() string {
	if a.addr == "" {
		return shell.Quote(a.program)
	}
	return shell.Join(a.program, "--addr", a.addr)
}

func (a *app) json() bool { return a.output == formatJSON }

// print prints v with -o json, and calls tables otherwise.
func (s *session) print(v any, tables func()) error {
	if !s.json() {
		tables()
		return nil
	}
	e := json.NewEncoder(s.out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// result returns err if it is not nil, and prints v otherwise.
func (s *session) result(v any, err error, tables func()) error {
	if err != nil {
		return err
	}
	return s.print(v, tables)
}

// printLine prints v as one line with -o json, and the formatted text otherwise.
func (s *session) printLine(v any, format string, args ...any) error {
	if !s.json() {
		_, err := fmt.Fprintf(s.out, s.advice(format)+"\n", args...)
		return err
	}
	e := json.NewEncoder(s.out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// note prints a line to stderr.
func (s *session) note(format string, args ...any) {
	fmt.Fprintln(s.cmd.ErrOrStderr(), s.advice(fmt.Sprintf(format, args...)))
}

// readInput reads at most limit bytes from a file, or from stdin if name is "-".
func readInput(stdin io.Reader, name string, limit int64) ([]byte, error) {
	if name == "-" {
		return io.ReadAll(io.LimitReader(stdin, limit))
	}
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return io.ReadAll(io.LimitReader(f, limit))
}
