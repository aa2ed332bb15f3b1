package command

import (
	"cmp"
	"context"
	"errors"
	"os"
	"strings"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/internal/lib/personal"
)

// namedAddr returns the agents that --addr or a variable names, or "".
func (a *App) namedAddr() string {
	addr := cmp.Or(a.Addr, os.Getenv(client.EnvAddr))
	if socket := os.Getenv(client.EnvSocket); addr == "" && socket != "" {
		return "unix://" + socket
	}
	return addr
}

// NamedOrPersonal returns an app that never asks the default addresses, where another user may answer.
func (a *App) NamedOrPersonal() *App {
	chosen := *a
	chosen.ChosenAddr = cmp.Or(a.namedAddr(), client.PersonalAddr)
	return &chosen
}

func (a *App) UsesPersonal() bool {
	return strings.TrimSpace(cmp.Or(a.ChosenAddr, a.namedAddr())) == client.PersonalAddr
}

// Advice makes the commands in a message reach the personal agent, if this command uses it.
func (a *App) Advice(text string) string { return personal.Advice(a.UsesPersonal()).Address(text) }

// addressedError is an error whose text has passed App.Advice.
type addressedError struct {
	error
	text string
}

func (e addressedError) Error() string { return e.text }
func (e addressedError) Unwrap() error { return e.error }

// addressError leaves the causes of a job's failures alone, because they are the output of the user's program.
func (a *App) addressError(err error) error {
	if _, hasCauses := errors.AsType[*client.JobFailedError](err); err == nil || hasCauses || !a.UsesPersonal() {
		return err
	}
	return addressedError{err, a.Advice(err.Error())}
}

// startPersonal starts the personal agent if the command uses it. The client would start it too, but
// would not offer it this program, which may be newer.
func (a *App) startPersonal(ctx context.Context) error {
	if !a.UsesPersonal() {
		return nil
	}

	home, err := personal.FindHome()
	if err != nil {
		return err
	}
	program, err := os.Executable()
	if err != nil {
		return err
	}
	return home.Start(ctx, program)
}
