package cli

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"io"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/keyloan"
	"github.com/framedb/framedb/internal/lib/caller"
	"github.com/framedb/framedb/internal/lib/personal"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

// readingS3 lets a command lend its AWS credentials for a URL.
func readingS3(cmd *cobra.Command) *cobra.Command {
	cmd.Flags().Bool(anonymousFlag, false, "read s3://BUCKET/PREFIX/ without credentials, from a public bucket")
	cmd.PreRunE = func(cmd *cobra.Command, args []string) error {
		if cmd.Flags().Changed(anonymousFlag) && !s3url.Is(command.Argument(args, 0, "")) {
			return command.Usagef(cmd, "--anonymous is for a public bucket in S3: give s3://BUCKET/PREFIX/, or leave it out")
		}

		if s3url.Is(command.Argument(args, 0, "")) {
			cmd.SetContext(caller.With(cmd.Context(), caller.ID(rand.Text())))
		}
		return nil
	}
	return cmd
}

// loanOrder is the line that `job lend-keys` reads, and loanReport the line that it prints. Python packages of
// other versions use them, so fields are only added.
type (
	loanOrder struct {
		Caller    caller.ID `json:"caller"`
		Socket    string    `json:"socket"`
		URL       string    `json:"url"`
		Anonymous bool      `json:"anonymous"`
	}
	loanReport struct {
		// URL has its server. It is empty if not even that is known.
		URL   string      `json:"url"`
		Error *wire.Error `json:"error,omitempty"`
	}
)

func jobLendKeys() *cobra.Command {
	return &cobra.Command{
		Use:    "lend-keys",
		Short:  "Lend the personal agent AWS credentials until stdin ends (started by Python)",
		Hidden: true,
		RunE: func(cmd *cobra.Command, _ []string) error {
			// After Ctrl-C or SIGTERM, the parent still stores its last results.
			return lendKeys(context.WithoutCancel(cmd.Context()), cmd.InOrStdin(), cmd.OutOrStdout())
		},
	}
}

func lendKeys(ctx context.Context, in io.Reader, out io.Writer) error {
	var order loanOrder
	if err := json.NewDecoder(in).Decode(&order); err != nil {
		return err
	}

	report := json.NewEncoder(out)
	lender, err := keyloan.NewLender(caller.With(ctx, order.Caller), order.Socket, order.URL, order.Anonymous)
	if err != nil {
		return report.Encode(loanReport{Error: wire.AsError(err)})
	}

	end, err := lender.Lend(ctx)
	if err != nil {
		return report.Encode(loanReport{URL: lender.URL.Qualified(), Error: wire.AsError(err)})
	}
	defer end()

	if err := report.Encode(loanReport{URL: lender.URL.Qualified()}); err != nil {
		return err
	}
	_, err = io.Copy(io.Discard, in)
	return err
}

// anonymousFlag also marks the commands that read S3. The others need no credentials.
const anonymousFlag = "anonymous"

// lendSessionKeys is command.App.LendKeys.
func lendSessionKeys(ctx context.Context, s *command.Session, arg string, isRun bool) (string, error) {
	home, err := personal.FindHome()
	if err != nil {
		return "", err
	}
	isAnonymous, noFlag := s.Cmd.Flags().GetBool(anonymousFlag)
	lender, err := keyloan.NewLender(ctx, home.Socket(), arg, isAnonymous)
	if err != nil {
		return "", err
	}
	if noFlag != nil && !isRun {
		return lender.URL.Qualified(), nil
	}

	end, err := lender.Lend(ctx)
	switch {
	case err == nil:
		s.Closers = append(s.Closers, func() error {
			end()
			return nil
		})
	case isRun || ctx.Err() != nil:
		return "", err
	default:
		s.Note("warning: S3 cannot be read: %s", command.Printable(err.Error()))
	}
	return lender.URL.Qualified(), nil
}
