package command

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

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/glob"
	"github.com/framedb/framedb/internal/lib/shell"
	"github.com/framedb/framedb/internal/persistent/s3url"
)

func SplitFolder(arg string) (wire.FrameDBID, string) {
	bucket, folder, _ := strings.Cut(arg, "/")
	return wire.FrameDBID(bucket), folder
}

func IsLocalDirectory(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.IsDir()
}

// NamesDirectory reports whether the argument of a job's command is a path or a URL in S3. No bucket has such a name.
func NamesDirectory(arg string) bool {
	first, _, _ := strings.Cut(arg, "/")
	return first == "." || first == ".." || strings.HasPrefix(arg, "/") || strings.HasPrefix(arg, "~") || s3url.Is(arg)
}

// ExpandHome replaces a ~ or ~USER that the shell has left, as it does within quotes.
func ExpandHome(path string) (string, error) {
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

// RunOnTarget is like Run, for a command whose first argument is a bucket or a directory.
func (a *App) RunOnTarget(f Action) func(*cobra.Command, []string) error {
	return func(cmd *cobra.Command, args []string) error {
		target := Argument(args, 0, "")
		if NamesDirectory(target) {
			return a.NamedOrPersonal().Run(f)(cmd, args)
		}

		hasAgent := false
		err := a.Run(func(ctx context.Context, s *Session, args []string) error {
			hasAgent = true
			return f(ctx, s, args)
		})(cmd, args)

		if err != nil && (!hasAgent || isAboutBucketName(err, target)) {
			return WithDirectoryHint(err, target)
		}
		return err
	}
}

func isAboutBucketName(err error, target string) bool {
	bucket, _ := SplitFolder(target)
	isUnknown := errors.Is(err, wire.ErrNotFound) && wire.AsError(err).Field == "bucket"
	return isUnknown || bucket.Validate() != nil
}

// WithDirectoryHint tells how to name a path, if there is one that the target may mean.
func WithDirectoryHint(err error, target string) error {
	existing := target
	if wildcard := strings.IndexAny(target, glob.Wildcards); wildcard >= 0 {
		existing = filepath.Dir(target[:wildcard])
	}
	if _, missing := os.Stat(existing); missing != nil {
		return err
	}

	meant := "local files"
	if IsLocalDirectory(target) {
		meant = "directory"
	}
	return fmt.Errorf("%w\nFor the %s of that name, give %s", err, meant, Printable(shell.Quote("./"+target)))
}

// refuseExpandedPattern explains a second path in the place of a job's name.
func refuseExpandedPattern(cmd *cobra.Command, args []string) error {
	takesJob := strings.Contains(cmd.Use, "DIRECTORY") && cmd.Parent().Name() == "job" && cmd.ArgsLenAtDash() != 1
	if takesJob && len(args) > 1 && NamesDirectory(args[0]) && NamesDirectory(args[1]) {
		return Usagef(cmd, "a job takes one path: put a pattern in quotes, such as './photos/*.jpg', so that the shell does not expand it")
	}
	return nil
}

// JobTarget is where a command's job is. Path and Folder are empty for a bucket.
type JobTarget wire.Directory

// String returns the target as the commands take it.
func (t JobTarget) String() string { return cmp.Or(glob.Pattern(t.Files).In(t.Path), string(t.Bucket)) }

// WholeTarget refuses a file or a pattern, for a command that would apply to their whole directory.
func WholeTarget(t JobTarget, err error) (JobTarget, error) {
	if err == nil && t.Files != "" {
		err = wire.Errorf(wire.CodeInvalidArgument, "%q is not a directory: its results are among those of %q, so give that", t, t.Path)
	}
	return t, err
}

// Target finds the bucket of the argument BUCKET|DIRECTORY. It creates nothing.
func (s *Session) Target(ctx context.Context, arg string) (JobTarget, error) {
	if !NamesDirectory(arg) {
		return JobTarget{Bucket: wire.FrameDBID(arg)}, nil
	}

	path, err := s.pathForAgent(ctx, arg, false)
	if err != nil {
		return JobTarget{}, err
	}

	found, err := s.Client.FindDirectory(ctx, path)
	return JobTarget(found), err
}

// LinkedTarget is like target for a directory, and gives that a bucket if it has none.
func (s *Session) LinkedTarget(ctx context.Context, arg string) (JobTarget, error) {
	path, err := s.pathForAgent(ctx, arg, true)
	if err != nil {
		return JobTarget{}, err
	}

	linked, err := s.Client.LinkDirectory(ctx, path)
	return JobTarget(linked), err
}

// pathForAgent returns the directory or the URL of an argument as the agent takes it.
func (s *Session) pathForAgent(ctx context.Context, arg string, isRun bool) (string, error) {
	if !s3url.Is(arg) {
		return ExpandHome(arg)
	}
	if !s.UsesPersonal() || s.LendKeys == nil {
		_, err := s3url.Parse(arg) // a URL with a password must not reach the agent
		return arg, err
	}
	return s.LendKeys(ctx, s, arg, isRun)
}
