// Package command has what all commands share: flags, the session, output, errors and completion.
package command

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"strings"
	"time"

	"github.com/mattn/go-isatty"
	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/lib/agentaddr"
	"github.com/framedb/framedb/internal/lib/destination"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/lib/token"
)

// App holds the global flags, which all commands share.
type App struct {
	// Program is the name that this binary was called by, so that hints can be run as printed.
	Program string
	Addr    string
	// ChosenAddr, if not empty, replaces addr. The command has chosen it, so hints leave it out.
	ChosenAddr string
	Output     Format
	Timeout    time.Duration
	// JobsWait, if not 0, replaces statusJobsWait.
	JobsWait time.Duration
	// Logger, if not nil, gets the client's messages.
	Logger *slog.Logger
	// Terminal reports whether a reader or writer is a terminal.
	Terminal func(stream any) bool

	// The subjects set these when they add their commands.

	StatusSections []StatusSection
	// LendKeys gives the personal agent this program's credentials for a URL in S3 until the session ends, and returns
	// the URL with its server. Only a run fails without credentials. It may be nil.
	LendKeys func(ctx context.Context, s *Session, url string, isRun bool) (string, error)
}

// Format is the value of --output.
type Format string

const (
	FormatTable Format = "table"
	FormatJSON  Format = "json"
)

func (f *Format) String() string { return string(cmp.Or(*f, FormatTable)) }
func (f *Format) Type() string   { return "format" }

func (f *Format) Set(s string) error {
	if s != string(FormatTable) && s != string(FormatJSON) {
		return errors.New("give table or json")
	}
	*f = Format(s)
	return nil
}

func IsTerminal(stream any) bool {
	f, ok := stream.(*os.File)
	return ok && isatty.IsTerminal(f.Fd())
}

func (a *App) Config() client.Config {
	cfg := client.Config{Logger: a.Logger, AwaitApplied: true} // the next command must see what this one has changed
	if addr := cmp.Or(a.ChosenAddr, a.Addr); addr != "" {
		cfg.Addrs = strings.Split(addr, ",")
	}
	return cfg
}

// Token returns the token that the client sends, or nil.
func (a *App) Token() (*token.File, error) {
	_, inAddress, err := agentaddr.Split(strings.Split(cmp.Or(a.ChosenAddr, a.namedAddr()), ","))
	if err != nil || inAddress != "" {
		return token.Fixed(inAddress), err
	}
	return token.Open(os.Getenv(client.EnvTokenFile))
}

// Session is one run of a command that talks to an agent.
type Session struct {
	*App
	Cmd    *cobra.Command
	Client *client.Client
	Out    io.Writer
	// Closers run at the end.
	Closers []func() error
}

// Action is the body of a command.
type Action func(ctx context.Context, s *Session, args []string) error

// Run returns a RunE that calls f in a new session, bounded by --timeout. It fails without
// retrying if no agent is reachable.
func (a *App) Run(f Action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		ctx := cmd.Context()
		if a.Timeout > 0 {
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(ctx, a.Timeout)
			defer cancel()
		}
		if err := a.startPersonal(ctx); err != nil {
			return err
		}
		c, err := client.New(a.Config())
		if err != nil {
			return Usage(cmd, err)
		}
		defer c.Close()
		if err := c.Ping(ctx); err != nil {
			return a.withUnreachableRemedy(ctx, err)
		}
		s := &Session{App: a, Cmd: cmd, Client: c, Out: cmd.OutOrStdout()}
		defer s.Close()
		return a.addressError(f(ctx, s, args))
	}
}

func (s *Session) Close() {
	for _, f := range s.Closers {
		f()
	}
}

// withUnreachableRemedy adds the remedy to the error for an unreachable agent.
func (a *App) withUnreachableRemedy(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return err
	}
	if errors.Is(err, os.ErrPermission) {
		return fmt.Errorf("%w\nRun as the agent's user, put its socket in a directory that you may enter, or give its host:port with --addr or %s", err, client.EnvAddr)
	}
	if isOneHost(cmp.Or(a.ChosenAddr, a.namedAddr())) {
		err = fmt.Errorf("%w\n--addr and %s can list several agents, as in host1:5000,host2:5000, "+
			"so that another one answers when one is down", err, client.EnvAddr)
	}
	err = fmt.Errorf("%w\nYour personal agent, which runs the jobs on directories, is at --addr %s", err, client.PersonalAddr)
	return fmt.Errorf("%w\nStart an agent (%s agent --dev --data-dir DIRECTORY starts one for development), or give its address with --addr or %s", err, shell.Quote(a.Program), client.EnvAddr)
}

// isOneHost reports whether an address names a single agent on the network.
func isOneHost(addr string) bool {
	isLocal := addr == "" || addr == client.PersonalAddr || strings.HasPrefix(addr, "unix:")
	return !isLocal && !strings.Contains(addr, ",")
}

// CommandLine returns the program and its --addr, as the start of a suggested command.
func (a *App) CommandLine() string {
	if a.Addr == "" {
		return shell.Quote(a.Program)
	}
	return shell.Join(a.Program, "--addr", agentaddr.Printable(a.Addr))
}

func (a *App) JSON() bool { return a.Output == FormatJSON }

// Print prints v with -o json, and calls tables otherwise.
func (s *Session) Print(v any, tables func()) error {
	if !s.JSON() {
		tables()
		return nil
	}
	e := json.NewEncoder(s.Out)
	e.SetEscapeHTML(false)
	e.SetIndent("", "  ")
	return e.Encode(v)
}

// Result returns err if it is not nil, and prints v otherwise.
func (s *Session) Result(v any, err error, tables func()) error {
	if err != nil {
		return err
	}
	return s.Print(v, tables)
}

// PrintLine prints v as one line with -o json, and the formatted text otherwise.
func (s *Session) PrintLine(v any, format string, args ...any) error {
	if !s.JSON() {
		_, err := fmt.Fprintf(s.Out, s.Advice(format)+"\n", args...)
		return err
	}
	e := json.NewEncoder(s.Out)
	e.SetEscapeHTML(false)
	return e.Encode(v)
}

// Note prints a line to stderr.
func (s *Session) Note(format string, args ...any) {
	fmt.Fprintln(s.Cmd.ErrOrStderr(), s.Advice(fmt.Sprintf(format, args...)))
}

// ReadInput reads at most limit bytes from a file, or from stdin if name is "-".
func ReadInput(stdin io.Reader, name string, limit int64) ([]byte, error) {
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

// FindDestination follows the links of a FILE that the command writes. If it leads to stdout, the
// command's own output is dropped, because that would mix with the data.
func (s *Session) FindDestination(file string) (destination.Destination, error) {
	to, err := destination.Find(file)
	if err == nil && to.Shares(s.Out) {
		s.Out = io.Discard
	}
	return to, err
}

// CopyToFile writes all of r to a FILE. After an error, a regular file is as it was.
func (s *Session) CopyToFile(ctx context.Context, file string, r io.Reader) error {
	to, err := s.FindDestination(file)
	if err != nil {
		return err
	}
	return to.Copy(ctx, r, 0o644)
}
