package filerun

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const ratePause = time.Second

// Session is what this package needs of the command line.
type Session = session

type session struct {
	cmd         *cobra.Command
	client      *client.Client
	terminal    func(any) bool
	spoolLine   func(wire.IngestStatus) string
	openObjects func(context.Context, wire.FrameDBID) (*objects.Store, error)
	print       func(wire.SourceID, *Summary) error
}

func NewSession(cmd *cobra.Command, c *client.Client, terminal func(any) bool, spoolLine func(wire.IngestStatus) string,
	openObjects func(context.Context, wire.FrameDBID) (*objects.Store, error), print func(wire.SourceID, *Summary) error) *Session {
	return &session{cmd, c, terminal, spoolLine, openObjects, print}
}

func (s *session) note(format string, args ...any) {
	fmt.Fprintf(s.cmd.ErrOrStderr(), format+"\n", args...)
}
