package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/storage/s3url"
	"github.com/framedb/framedb/internal/text/glob"
	"github.com/framedb/framedb/internal/text/shell"
)

// namesDirectory reports whether the argument of a job's command is a path or a URL in S3. No bucket has such a name.
func namesDirectory(arg string) bool {
	first, _, _ := strings.Cut(arg, "/")
	return first == "." || first == ".." || strings.HasPrefix(arg, "/") || strings.HasPrefix(arg, "~") || s3url.Is(arg)
}

// expandHome replaces a ~ or ~USER that the shell has left, as it does within quotes.
func expandHome(path string) (string, error) {
	name, hasTilde := strings.CutPrefix(path, "~")
	if !hasTilde {
		return path, nil
	}

	name, below, _ := strings.Cut(name, "/")
	home, err := os.UserHomeDir()
	if name != "" {
		var account *user.User
		if account, err = user.Lookup(name); err == nil {
			home = account.HomeDir
		}
	}

	if err != nil {
		return "", wire.Errorf(wire.CodeInvalidArgument, "the home directory of %.200q is unknown (%v): give an absolute path", path, err)
	}
	return home + "/" + below, nil
}

// runOnTarget is like run, for a command whose first argument is a bucket or a directory.
func (a *app) runOnTarget(f action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		target := argument(args, 0, "")
		if namesDirectory(target) {
			return a.namedOrPersonal().run(f)(cmd, args)
		}

		hasAgent := false
		err := a.run(func(ctx context.Context, s *session, args []string) error {
			hasAgent = true
			return f(ctx, s, args)
		})(cmd, args)

		if err != nil && (!hasAgent || isAboutBucketName(err, target)) {
			return withDirectoryHint(err, target)
		}
		return err
	}
}

func isAboutBucketName(err error, target string) bool {
	bucket, _ := splitFolder(target)
	isUnknown := errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "bucket"
	return isUnknown || bucket.Validate() != nil
}

// withDirectoryHint tells how to name a path, if there is one that the target may mean.
func withDirectoryHint(err error, target string) error {
	existing := target
	if wildcard := strings.IndexAny(target, glob.Wildcards); wildcard >= 0 {
		existing = filepath.Dir(target[:wildcard])
	}
	if _, missing := os.Stat(existing); missing != nil {
		return err
	}

	meant := "local files"
	if isLocalDirectory(target) {
		meant = "directory"
	}
	return fmt.Errorf("%w\nFor the %s of that name, give %s", err, meant, printable(shell.Quote("./"+target)))
}

// refuseExpandedPattern explains a second path in the place of a job's name.
func refuseExpandedPattern(cmd *cobra.Command, args []string) error {
	takesJob := strings.Contains(cmd.Use, "DIRECTORY") && cmd.Parent().Name() == "job" && cmd.ArgsLenAtDash() != 1
	if takesJob && len(args) > 1 && namesDirectory(args[0]) && namesDirectory(args[1]) {
		return usagef(cmd, "a job takes one path: put a pattern in quotes, such as './photos/*.jpg', so that the shell does not expand it")
	}
	return nil
}

// jobTarget is where a command's job is. Path and Folder are empty for a bucket.
type jobTarget wire.Directory

// String returns the target as the commands take it.
func (t jobTarget) String() string { return cmp.Or(glob.Pattern(t.Files).In(t.Path), string(t.Bucket)) }

// wholeTarget refuses a file or a pattern, for a command that would apply to their whole directory.
func wholeTarget(t jobTarget, err error) (jobTarget, error) {
	if err == nil && t.Files != "" {
		err = wire.Errorf(wire.CodeInvalidArgument, "%q is not a directory: its results are among those of %q, so give that", t, t.Path)
	}
	return t, err
}

// target finds the bucket of the argument BUCKET|DIRECTORY. It creates nothing.
func (s *session) target(ctx context.Context, arg string) (jobTarget, error) {
	if !namesDirectory(arg) {
		return jobTarget{Bucket: wire.FrameDBID(arg)}, nil
	}

	path, err := s.pathForAgent(ctx, arg, false)
	if err != nil {
		return jobTarget{}, err
	}

	found, err := s.client.FindDirectory(ctx, path)
	return jobTarget(found), err
}

// linkedTarget is like target for a directory, and gives that a bucket if it has none.
func (s *session) linkedTarget(ctx context.Context, arg string) (jobTarget, error) {
	path, err := s.pathForAgent(ctx, arg, true)
	if err != nil {
		return jobTarget{}, err
	}

	linked, err := s.client.LinkDirectory(ctx, path)
	return jobTarget(linked), err
}

// jobOf returns the job of the arguments BUCKET|DIRECTORY NAME.
func jobOf(ctx context.Context, s *session, args []string) (*client.Job, jobTarget, error) {
	target, err := s.target(ctx, args[0])
	if err == nil {
		s.noteOutages(ctx, target.Bucket)
	}
	return s.client.JobOn(wire.Directory(target), wire.JobName(args[1])), target, err
}

func jobMove(a *app) *cobra.Command {
	return &cobra.Command{
		Use:   "move OLD NEW",
		Short: "Keep the results of a directory that has moved",
		Long: `Keep the results of a directory that has moved. Its jobs continue at the new path, and so do those
of the directories below it. NEW must have no results of its own.

The command moves no file. A result counts again if its file has kept its bytes. If the call was
quick and the file is large, the modification time must stay too, as with mv, cp -a and rsync -a.`,
		Example: "  mv photos /mnt/disk/photos\n  framedb job move ./photos /mnt/disk/photos",
		RunE: func(cmd *cobra.Command, args []string) error {
			return a.namedOrPersonal().run(moveJobs)(cmd, args)
		},
	}
}

func moveJobs(ctx context.Context, s *session, args []string) error {
	from, errFrom := expandHome(args[0])
	to, errTo := expandHome(args[1])
	if err := errors.Join(errFrom, errTo); err != nil {
		return err
	}

	moved, err := s.client.MoveDirectory(ctx, from, to)
	return s.result(moved, err, func() { fmt.Fprintln(s.out, printable("the jobs of "+args[0]+" continue in "+args[1])) })
}
