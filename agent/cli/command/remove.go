package command

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

const ConfirmHelp = `

Confirmation is requested only if stdin is a terminal. Otherwise, as in a script or a
pipeline, the command deletes without asking and does not read stdin.`

// Confirm asks a question if stdin is a terminal, and returns an error unless the answer
// is a complete line with "y" or "yes". Other input is left unread, because a script may
// need it for its next command.
func (s *Session) Confirm(ctx context.Context, question string) error {
	in := s.Cmd.InOrStdin()
	if !s.Terminal(in) {
		return nil
	}
	fmt.Fprintf(s.Cmd.ErrOrStderr(), "%s [y/N] ", question)
	answer := make(chan error, 1)
	go func() { // the read cannot be cancelled, so this may run until the process exits
		line, err := bufio.NewReader(in).ReadString('\n')
		switch word := strings.ToLower(strings.TrimSpace(line)); {
		case err != nil:
			answer <- errors.New("input ended without an answer; nothing was changed")
		case word != "y" && word != "yes":
			answer <- errors.New("nothing was changed")
		default:
			answer <- nil
		}
	}()
	select {
	case err := <-answer:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// RemoveOutput is the output for one removed cluster or persistent instance.
type RemoveOutput struct {
	Name wire.ClusterName `json:"name,omitempty"`
	ID   wire.FrameDBID   `json:"framedb_id,omitempty"`
	// State is "removed", or "removing" while parts may still run. It is empty if the
	// removal did not start.
	State string `json:"state"`
	*wire.RemovedCluster
}

// RemoveAll returns an action that calls remove for every argument, even after a failure.
func RemoveAll(remove func(context.Context, *client.Client, string, time.Duration) (RemoveOutput, error)) Action {
	return func(ctx context.Context, s *Session, names []string) (failed error) {
		wait, err := s.Cmd.Flags().GetDuration("wait")
		Must(err)
		all, bar := []RemoveOutput{}, s.Progress("removing")
		for i, name := range names {
			bar.Set(i, len(names), name)
			r, err := remove(ctx, s.Client, name, wait)
			if err != nil && len(names) > 1 {
				err = fmt.Errorf("%s: %w", name, err)
			}
			if failed = errors.Join(failed, err); r.State != "" {
				all = append(all, r)
			}
		}
		bar.Finish()
		return errors.Join(failed, s.Print(all, func() { s.printRemoved(all) }))
	}
}

// RemovalState interprets a lookup after a removal. The lookup is needed because the agent
// gives the same answer whether the removal finished or the wait expired.
func RemovalState(kind, name string, phase wire.Phase, lookupErr error) (string, error) {
	switch {
	case errors.Is(lookupErr, wire.ErrNotFound), lookupErr == nil && phase != wire.PhaseRemoving: // gone, or created again
		return "removed", nil
	case lookupErr != nil:
		return "removing", fmt.Errorf("checking the removal: %w", lookupErr)
	}
	return "removing", wire.Errorf(wire.CodeTimeout, "%s %s is still being removed; see framedb %[1]s info %[2]s", kind, name)
}

func (s *Session) printRemoved(all []RemoveOutput) {
	for _, r := range all {
		state := "removed"
		if r.State != state {
			state = "being removed"
		}
		fmt.Fprintf(s.Out, "%s is %s\n", cmp.Or(string(r.Name), string(r.ID)), state)
		if r.RemovedCluster == nil {
			continue
		}
		for _, m := range r.Moved {
			fmt.Fprintf(s.Out, "  source %s on %s writes to %s now\n", m.Source, m.NodeTag, m.Cluster)
		}
		for _, m := range r.Unmapped {
			fmt.Fprintf(s.Out, "  source %s on %s has no cluster any more\n", m.Source, m.NodeTag)
		}
	}
}

// NoteUnstored says which delayed segments stay on the nodes after a command, and how to store them.
// The command has succeeded, so a failure of this question is no error. framedb status has the same facts.
func (s *Session) NoteUnstored(ctx context.Context, concerns func(wire.WaitingSegments) bool) {
	unstored, _ := s.Client.Unstored(ctx)
	for _, w := range unstored.Waiting {
		if !w.Delayed || !concerns(w) {
			continue
		}

		s.Note("warning: %s of %s (%s) could not be stored in %s, and node %s keeps that on its disk. To store it elsewhere, run framedb recording start %s --to NEW",
			Plural(w.Segments, "segment"), w.Source, FormatBytes(w.Bytes), w.Instance, w.Node, recorded.Argument(recorded.Of(w.Source, w.Results)))
	}
}
