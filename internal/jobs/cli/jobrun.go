package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"mime"
	"os/signal"
	"strings"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/jobexec"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/lib/shell"
)

const jobRunHelp = `Run a command for each object of a folder that has no result yet.

A DIRECTORY begins with /, ./, ../ or ~, or is . or ..; its keys are relative to it. Your
personal agent keeps its results, unless --addr, FRAMEDB_ADDR or FRAMEDB_SOCKET names another.
It may also be one file, or a pattern in quotes, such as './photos/**/*.jpg'.
In its place, s3://BUCKET/PREFIX/ is read with your AWS variables, profile or role.

The command's stdout is stored as results/NAME/KEY if it exits with 0. Otherwise the
object is tried three times, and the end of stderr is kept as the cause. No shell is
involved. An argument {} or NAME={} gets the path of the object's file; without one,
the object is stdin. FRAMEDB_BUCKET and FRAMEDB_KEY name the object. In a job on a
DIRECTORY, FRAMEDB_KEY is relative to that.

With --after, the objects are the results of that earlier job on the same DIRECTORY or
BUCKET. With --source, an argument {source} gets the path of the first job's input
file. The result is then computed again when that file changes.

The path is a temporary copy if the command could change the stored file, as root and
the agent's user can, or cannot reach it, as in most containers.

Start it as often, and on as many nodes, as you like. It ends when the objects that existed
at its start are done, with the exit code 1 if some have failed. While the command fails for all
objects, it pauses and counts none as failed; after --max-outage it stops. Ctrl-C, SIGTERM and
--timeout end the commands and fail no object; the next run resumes from there.

To report a rate limit, a command exits with 75, or fails with the status 429, 503 or 529 or a line
Retry-After on stderr, as curl -fsS does. That does not count as an attempt, and the job slows down.`

// jobRunFlags are the flags of job run.
type jobRunFlags struct {
	client.JobOptions
	contentType string
	unguarded   bool
	after       string
	source      bool
}

func jobRun(a *command.App) *cobra.Command {
	var fl jobRunFlags
	cmd := &cobra.Command{
		Use:   "run DIRECTORY|BUCKET/FOLDER NAME -- COMMAND...",
		Short: "Run a command for each object of a folder that has no result yet",
		Long:  jobRunHelp,
		Example: "  framedb job run ./docs words -- wc -w\n" +
			"  framedb job run corpus/talks/ sound -j 4 -- ffmpeg -v error -i {} -vn -f ogg -\n" +
			"  framedb job run corpus/docs/ words --include '*.txt' --content-type application/json -- wc -w",
		Args:              cobra.ArbitraryArgs,
		ValidArgsFunction: a.CompleteFrom(1, command.BucketNames, nil),
		RunE: func(cmd *cobra.Command, args []string) error {
			bucket, program, err := fl.parse(cmd, args)
			if err != nil {
				return command.Usage(cmd, err)
			}

			return a.RunOnTarget(func(ctx context.Context, s *command.Session, _ []string) (err error) {
				target := command.JobTarget{Bucket: bucket}
				if command.NamesDirectory(args[0]) {
					if target, err = s.LinkedTarget(ctx, args[0]); err != nil {
						return err
					}
				}
				return runJob(ctx, s, target, wire.JobName(args[1]), fl, program)
			})(cmd, args)
		},
	}

	cmd.SetFlagErrorFunc(func(cmd *cobra.Command, err error) error {
		if cmd.Flags().NArg() > 2 {
			err = fmt.Errorf("%w: put -- before the command", err)
		}
		return command.FlagError(cmd, err)
	})

	f := cmd.Flags()
	f.IntVarP(&fl.Workers, "workers", "j", 1, "how many commands run at the same time")
	f.StringVar(&fl.Version, "version", "", `names the command; a new version processes all objects again (default "1")`)
	f.BoolVar(&fl.KeepResults, "keep-results", false, "keep the results from before a change of the command, and process the other objects")
	command.AddKindFlag(cmd, &fl.Kind, "process only")
	f.StringArrayVar(&fl.Include, "include", nil, "process only the objects whose names match this pattern, such as '*.txt'; may be repeated")
	f.StringArrayVar(&fl.Exclude, "exclude", nil, "leave out the objects whose names match this pattern; may be repeated")
	f.BoolVar(&fl.Follow, "follow", false, "also process objects that arrive later, until interrupted")
	f.DurationVar(&fl.Timeout, "object-timeout", 0, "end a command after this long, which fails that attempt (default: never)")
	f.DurationVar(&fl.MaxOutage, "max-outage", 0, "stop when all commands have failed for this long; if given, it also applies at the start (default 2m)")
	f.IntVar(&fl.Limit, "limit", 0, "process at most this many objects, as a trial, and keep their results")
	f.StringVar(&fl.contentType, "content-type", "", "the content type of the results, such as text/plain or application/json")
	f.StringVar(&fl.after, "after", "", "process the results of this job, in place of the files")
	f.BoolVar(&fl.source, "source", false, "give an argument {source} the path of the first job's input")
	f.BoolVar(&fl.unguarded, "unguarded", false,
		"make no copy for {}; a command that writes to it can then destroy the stored object")
	return cmd
}

// parse checks all that needs no agent, and sets the folder. A directory has no bucket yet.
func (fl *jobRunFlags) parse(cmd *cobra.Command, args []string) (wire.FrameDBID, *jobexec.Command, error) {
	switch {
	case cmd.ArgsLenAtDash() != 2 || len(args) < 3:
		return "", nil, errors.New("give DIRECTORY or BUCKET/FOLDER, then NAME, then --, and then the command")
	case fl.Workers < 1:
		return "", nil, fmt.Errorf("--workers %d: give 1 or more", fl.Workers)
	case fl.Timeout < 0:
		return "", nil, fmt.Errorf("--object-timeout %v: give a positive time, or 0 for no limit", fl.Timeout)
	case fl.MaxOutage < 0:
		return "", nil, fmt.Errorf("--max-outage %v: give a positive time, such as 1h", fl.MaxOutage)
	case fl.Limit < 1 && cmd.Flags().Changed("limit"):
		return "", nil, fmt.Errorf("--limit %d: give 1 or more", fl.Limit)
	case fl.contentType != "" && !isContentType(fl.contentType):
		return "", nil, fmt.Errorf("--content-type %.100q: give a type such as text/plain", fl.contentType)
	}

	var bucket wire.FrameDBID
	if !command.NamesDirectory(args[0]) {
		folder, err := objectdir.Parse(args[0])
		if scheme, _, isURL := strings.Cut(args[0], "://"); err != nil && isURL { // the rest may have a secret key
			return "", nil, fmt.Errorf("%.20q is not supported: give s3://BUCKET/PREFIX/, without credentials", scheme+"://")
		}
		if err != nil {
			err = fmt.Errorf("%.200q does not begin with a bucket: give BUCKET/FOLDER, or a directory such as ./photos", args[0])
			return "", nil, command.WithDirectoryHint(err, args[0])
		}
		bucket, fl.Folder = folder.ID, folder.AsPrefix()
	} else if err := wire.JobName(args[1]).Validate(); err != nil { // before the directory gets a bucket
		return "", nil, err
	}

	program, err := jobexec.New(args[2:], fl.contentType)
	if err != nil {
		return "", nil, err
	}

	if fl.source && !program.NamesSource() {
		return "", nil, errors.New("--source: give the command an argument {source}, or NAME={source}")
	}
	if cmd.Flags().Changed("after") {
		if err := wire.JobName(fl.after).Validate(); err != nil {
			return "", nil, fmt.Errorf("--after: %w", err)
		}
	}

	program.Unguarded, program.PassesSource = fl.unguarded, fl.source
	fl.Fingerprint = program.Fingerprint()
	return bucket, program, nil
}

func isContentType(text string) bool {
	const longest = 255
	media, _, err := mime.ParseMediaType(text)
	return err == nil && strings.Contains(media, "/") && len(text) <= longest && command.Printable(text) == text
}

func runJob(ctx context.Context, s *command.Session, target command.JobTarget, name wire.JobName, fl jobRunFlags, program *jobexec.Command) error {
	opts, job := fl.JobOptions, s.Client.JobOn(wire.Directory(target), name)
	if fl.after != "" {
		earlier, err := earlierJob(ctx, s, target, wire.JobName(fl.after), opts.Folder)
		if err != nil {
			return err
		}
		opts.Folder, job = "", earlier.Then(name)
	}

	// A closed terminal would otherwise kill this process, which would blame the objects in work.
	if !signal.Ignored(syscall.SIGHUP) {
		var stop context.CancelFunc
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
		defer stop()
	}

	program.FirstCopy = func(why string) {
		s.Note("{} is a copy, because %s. If the command only reads, give --unguarded", command.Printable(why))
	}

	display := &jobDisplay{s: s, bar: s.Progress(string(name))}
	opts.Progress, opts.Warn = display.show, display.warn
	sum, err := job.Run(ctx, opts, program.Start)
	display.bar.Finish()

	failed, hasFailed := errors.AsType[*client.JobFailedError](err)
	if err != nil && !hasFailed && ctx.Err() == nil {
		return err
	}

	printed := s.Print(sum, func() {
		t := command.NewTable(s.Out, "JOB", "DONE", "LEFT", "FAILED", "STORED NOW")
		t.Row(name, sum.Done, sum.Left, sum.Failed, sum.Stored)
		t.Flush()
	})

	if sum.Reused > 0 {
		s.Note("kept the results of %s with other times and the same bytes", command.Plural(int(sum.Reused), "file"))
	}
	if lack := earlierLack(s, target.String(), sum.JobProgress); lack != "" {
		s.Note("%s", lack)
	}
	if sum.LeftOut != "" {
		s.Note("left out: %s", command.Printable(sum.LeftOut))
	}

	// Nothing but an interrupt ends --follow, so that is no error.
	if opts.Follow && errors.Is(err, context.Canceled) {
		err = nil
		failed, hasFailed = &client.JobFailedError{Name: name, Failed: sum.Failed}, sum.Failed > 0
	}
	if err == nil && !hasFailed && !opts.Follow && sum.Stored == 0 && sum.Reused == 0 {
		s.Note("nothing was left to do; if you have changed the command, give a new --version")
	}
	if hasFailed {
		return fmt.Errorf("%w\nSee %s job status %s %s", failed, s.CommandLine(), command.Printable(shell.Quote(target.String())), name)
	}
	return cmp.Or(err, printed)
}

// jobDisplay draws the whole job's progress on a terminal, and prints each pause.
type jobDisplay struct {
	s      *command.Session
	bar    *command.Progress
	paused string
	// hasNotedCase is true once the objects in another letter case have been mentioned.
	hasNotedCase bool

	// began is when all objects were counted, and finishedBefore how many were done or failed by then.
	began          time.Time
	finishedBefore int64
}

func (d *jobDisplay) show(p wire.JobProgress) {
	if p.Paused != d.paused {
		d.bar.Finish()
		d.paused = p.Paused

		if p.Paused == "" {
			d.s.Note("the job goes on")
		} else {
			d.s.Note("the job is paused: %s", command.Printable(p.Paused))
		}
	}

	if p.OtherCase > 0 && !p.Counting && !d.hasNotedCase {
		d.bar.Finish()
		d.hasNotedCase = true
		d.s.Note("--include leaves out %s only because of letter case; a pattern such as '*.[jJ][pP][gG]' takes both",
			command.Plural(int(p.OtherCase), "object"))
	}

	finished := p.Done + p.Failed
	d.bar.Set(int(finished), int(finished+p.Left), command.JoinSet(", ", command.IfSet(p.Failed, fmt.Sprint(p.Failed, " failed")), d.timeLeft(p)))
}

func (d *jobDisplay) warn(text string) {
	d.bar.Finish()
	d.s.Note("%s", command.Printable(text))
}

func (d *jobDisplay) timeLeft(p wire.JobProgress) string {
	finished := p.Done + p.Failed

	switch {
	case p.Counting:
		return "counting"
	case d.began.IsZero() || p.Left == 0:
		d.began, d.finishedBefore = time.Now(), finished
		return ""
	case finished <= d.finishedBefore:
		return ""
	}

	each := float64(time.Since(d.began)) / float64(finished-d.finishedBefore)
	return command.Age(time.Duration(each*float64(p.Left))) + " left"
}
