package storage

import (
	"bufio"
	"context"
	"errors"
	"io"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

func objectCat(a *command.App) *cobra.Command {
	return &cobra.Command{
		Use:   "cat BUCKET/KEY...",
		Short: "Print objects, one after the other",
		Long: `Print objects, one after the other. A pipe or a file gets their exact bytes. A terminal
gets only text, with its control characters escaped.`,
		Example:           "  framedb object cat corpus/labels.txt\n  framedb object cat corpus/clip.mp4 | sha256sum",
		ValidArgsFunction: completeObjects(a, -1, nil),
		RunE:              runOnObjects(a, allArguments, catObjects),
	}
}

func catObjects(ctx context.Context, s *command.Session, args []string) error {
	if s.Cmd.Flags().Changed("output") {
		return command.Usagef(s.Cmd, "--output does not apply to object data: omit it")
	}

	var names []objectdir.Name
	for _, arg := range args {
		name, err := oneObject(s, arg)
		if err != nil {
			return err
		}
		names = append(names, name)
	}

	for _, name := range names {
		if err := catObject(ctx, s, name); err != nil {
			return err
		}
	}
	return nil
}

func catObject(ctx context.Context, s *command.Session, name objectdir.Name) error {
	at, err := s.OpenObjects(ctx, name.ID)
	if err != nil {
		return err
	}
	r, err := at.Get(ctx, objects.Key(name.Key), objects.GetOptions{})
	if err != nil {
		return err
	}
	defer r.Close()

	if s.Terminal(s.Out) {
		return printText(s.Out, r)
	}
	_, err = r.WriteTo(s.Out)
	return err
}

// errBinary is returned when a terminal would get an object with a zero byte.
var errBinary = errors.New("the object is not text: redirect the output, or use framedb object get with a FILE")

// printText copies text to a terminal. It keeps line ends and tabs, and escapes other control characters.
func printText(terminal io.Writer, object io.Reader) error {
	in, out := bufio.NewReader(object), bufio.NewWriter(terminal)
	for {
		c, _, err := in.ReadRune()
		switch {
		case err == io.EOF:
			return out.Flush()
		case err != nil:
			return err
		case c == 0:
			return errBinary
		case c == '\r':
			// A line end needs none, and any other would overwrite the line.
		case c == '\n', c == '\t':
			_, err = out.WriteRune(c)
		default:
			_, err = out.WriteString(command.Printable(string(c)))
		}
		if err != nil {
			return err
		}
	}
}
