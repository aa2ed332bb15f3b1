package cli

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/agent/cli/sources"
	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/cameras/filerun"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/lib/units"
)

// ingestFlags are the flags of ingest.
type ingestFlags struct {
	source    string
	ack       string
	format    ingestFormat
	size      string
	count     int64
	ttl       time.Duration
	watch     bool
	run       runFlags
	start     string
	decoding  video.Options
	objects   []string
	recursive bool
	period    video.Period
	resume    string
	include   []string
	kind      wire.FileKind
	allFiles  bool // --no-default-excludes
	shard     shardFlag
	window    int
}

// shardFlag is the value of --shard.
type shardFlag struct{ filerun.Shard }

func (f *shardFlag) Type() string { return "part/parts" }

func (f *shardFlag) Set(s string) (err error) {
	f.Shard, err = filerun.ParseShard(s)
	return err
}

// ingestFormat is the value of --format.
type ingestFormat filerun.Format

func (f *ingestFormat) String() string { return string(*f) }
func (f *ingestFormat) Type() string   { return "format" }

func (f *ingestFormat) Set(s string) error {
	*f = ingestFormat(s)
	if !slices.Contains([]filerun.Format{filerun.FormatAuto, filerun.FormatImages, filerun.FormatFrames, filerun.FormatData}, filerun.Format(*f)) {
		return fmt.Errorf("give auto, images, frames or data")
	}
	return nil
}

func ingestCommand(a *command.App) *cobra.Command {
	o := ingestFlags{format: ingestFormat(filerun.FormatAuto)}
	cmd := &cobra.Command{
		Use:   "ingest [FILE|DIRECTORY|-]...",
		Short: "Send videos or pictures to consumers as frames, or show the agent's backlog",
		Long: `Send frames of a source to the agent. The agent writes them to the source's target,
and spools them on disk while the target is down or slow. To get a stored result for
each file or video, use a job instead: see framedb job run.

A file, or - for stdin, may hold several concatenated pictures (JPEG, PNG, WebP, GIF,
PNM, BMP), as video tools write them. With --size, each file is stored unchanged as one
frame. The files of a directory are sent in natural order (2 before 10). A damaged
picture is skipped, and its file is reported with the reason.

Video files are decoded with ffmpeg, and make a run: it starts when the groups of
--wait-for have consumers, and goes at their pace, so that they get every frame. Their
consumers then get its end; see consume --until-end. The exit code is 0 only if every frame
was acknowledged. Pictures make a run if --wait-for, --window or --resume is given.

With --format data, any files make a run: each is sent as it is, as one frame of the size
"data", with its name in the meta. A file that fails is named, and the others go on. With
--resume, the next call sends only the files that are failed, unfinished, changed or new.
A video then continues at its oldest unacknowledged frame. Keep --source, --wait-for, --shard
and the options that change the frames. With --shard, give each node its own source and its own
progress file, outside the folder.

The meta of a run's frame has "file", the path below the folder; "position", in seconds;
"index", its number among the file's sent frames; and "frame", its number among all of them, if
that is known. Each file's time begins where the previous file has ended, or at its creation
time if that is later.

Pauses in a video are kept, and timestamps that jump are repaired. An MPEG-TS file with a wrong
timestamp loses all its pauses of more than 10 s.

A source has one run at a time. All stages before an awaited group are awaited too. If the
pipeline ends with a stage, the run waits until that stage has a reader or a recording, unless
--wait-for names it.

Without --source, show the rate, lag and spool of each source that the agent ingests.
On a terminal, or with --watch, the display refreshes every second.`,
		Example: "  framedb ingest --source clip --wait-for detector --fps 5 videos/\n" +
			"  framedb ingest --source clip --objects archive/videos/ --resume progress.json\n" +
			"  framedb ingest --source clip --objects archive/videos/a.mp4 --from 1:30 --to 3:30\n" +
			"  framedb ingest --source docs --format data -r --include '*.txt' --resume progress.json corpus/\n" +
			"  framedb ingest --source camera-001 --ack durable shots/",
		ValidArgsFunction: command.CompleteFiles,
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			switch {
			case o.source != "" && len(args)+len(o.objects) == 0:
				return command.Usagef(s.Cmd, "give files, a directory, --objects, or - for stdin")
			case o.source != "":
				return runIngest(ctx, s, wire.SourceID(o.source), args, o)
			case len(args)+len(o.objects) > 0:
				return command.Usagef(s.Cmd, "give --source, the source that these frames belong to")
			}
			return sources.IngestStatus(ctx, s, "", o.watch || s.Terminal(s.Out) && !s.JSON())
		}),
	}
	f := cmd.Flags()
	f.StringVar(&o.source, "source", "", "the source that the frames belong to")
	f.StringVar(&o.ack, "ack", "", "what an acknowledgement means: received, master, replicated:N or durable (default: the source's setting)")
	f.Var(&o.format, "format", "input format: images, frames (with headers, as for /v1/ingest), data (each file as it is) or auto")
	f.StringVar(&o.size, "size", "", "each file is one frame of this size, WxH")
	f.Int64Var(&o.count, "count", 0, "reference count of each frame (default: the source's setting)")
	f.DurationVar(&o.ttl, "ttl", 0, "time until a frame expires, regardless of its reference count (default: the source's setting)")
	f.BoolVar(&o.watch, "watch", false, "without --source: refresh every second")
	f.StringArrayVar(&o.objects, "objects", nil, "send the object BUCKET/KEY, or the objects below BUCKET/PREFIX/; may be repeated")
	f.BoolVarP(&o.recursive, "recursive", "r", false, "also send the subdirectories of a directory or prefix")
	f.Var((*position)(&o.period.From), "from", "begin each video at this position, in seconds or as [h:]m:s")
	f.Var((*position)(&o.period.To), "to", "end each video before this position")
	f.StringVar(&o.resume, "resume", "", "note the progress in this file, and continue from it")
	f.StringArrayVar(&o.include, "include", nil, "send only the files whose names match this pattern, such as '*.txt'; may be repeated")
	command.AddKindFlag(cmd, &o.kind, "send only")
	f.BoolVar(&o.allFiles, "no-default-excludes", false, "also send what a NAS, Windows and macOS put among the files, such as @eaDir and Thumbs.db")
	f.Var(&o.shard, "shard", "send only this part of the files, such as 2/8; a file's name decides its part")
	f.IntVar(&o.window, "window", 0, "pause a run at this many unfinished frames (default: 64, or what the consumers' batches need)")
	o.run.add(cmd)
	sources.AddPictureFlags(cmd, &o.decoding.Keyframes, &o.decoding.Rotate, &o.decoding.Fit)
	f.StringVar(&o.decoding.HWAccel, "hwaccel", "", "decode videos with this accelerator of ffmpeg, such as vaapi or cuda; auto falls back to software")
	f.BoolVar(&o.decoding.DirectRead, "direct-read", true, "copy raw pixels straight out of ffmpeg's memory, where a self-test passes")
	f.StringVar(&o.start, "start", "", "the time at which the first video begins, in RFC 3339 (default: its creation time, else now)")
	command.Must(cmd.RegisterFlagCompletionFunc("source", a.CompleteSources(nil)))
	return cmd
}

func runIngest(ctx context.Context, s *command.Session, source wire.SourceID, inputs []string, o ingestFlags) error {
	level, err := ingest.ParseLevel(o.ack)
	if err != nil {
		return command.Usage(s.Cmd, wire.InField("--ack", err))
	}
	if o.size != "" && !wire.IsSize(o.size) {
		return command.Usagef(s.Cmd, "--size: %q is not a size: give <width>x<height>", o.size)
	}
	if s.Cmd.Flags().Changed("count") && (o.count < 0 || o.count > ingest.MaxCount) || o.ttl < 0 || o.ttl > ingest.MaxTTL {
		return command.Usagef(s.Cmd, "--count must be 0 to %d and --ttl at most %v", int64(ingest.MaxCount), ingest.MaxTTL)
	}
	var start time.Time
	if o.start != "" {
		if start, err = parseStart(s, o.start); err != nil {
			return err
		}
	}
	if err := o.run.check(s.Cmd); err != nil {
		return err
	}
	if err := wire.CheckLayout(o.decoding.Rotate, o.decoding.Fit); err != nil {
		return command.Usagef(s.Cmd, "--%v", err)
	}
	if err := images.CheckAccelerator(o.decoding.HWAccel); err != nil {
		return command.Usagef(s.Cmd, "--hwaccel: %v", err)
	}
	if s.Cmd.Flags().Changed("to") && o.period.To <= o.period.From {
		return command.Usagef(s.Cmd, "--to: %v is not after --from, which is %v", (*position)(&o.period.To), (*position)(&o.period.From))
	}
	if s.Cmd.Flags().Changed("resume") && (o.resume == "" || o.resume == "-") {
		return command.Usagef(s.Cmd, "--resume: give the name of a file")
	}
	if err := filerun.Patterns(o.include).Check(); err != nil {
		return command.Usagef(s.Cmd, "--include: %v", err)
	}
	if s.Cmd.Flags().Changed("window") && (o.window < 1 || o.window > wire.MaxRunWindow) {
		return command.Usagef(s.Cmd, "--window: %d is out of range: give 1 to %d frames", o.window, wire.MaxRunWindow)
	}
	isData := filerun.Format(o.format) == filerun.FormatData
	if isData && o.size != "" {
		return command.Usagef(s.Cmd, "--size: with --format data, each file has the size %q: leave out one of them", ingest.DataSize)
	}

	opts := o.options(s.Cmd, source)
	opts.Paths, opts.Level, opts.Start, opts.Window = inputs, level, start, o.window
	opts.OpenObjects = func(ctx context.Context, id wire.FrameDBID) (*objects.Store, error) {
		at, err := s.OpenObjects(ctx, id)
		return at.Store, err
	}

	sum, err := filerun.Send(ctx, s.Client, opts, ingestReporter{ctx, s, source})
	if isData && sum != nil {
		return ingestedFiles(s, source, sum, err)
	}
	return printIngested(s, source, sum, err)
}

const (
	// identityFlags decide which frames are sent, and to whom. Progress files store their names, and
	// their values as the flags print them, so neither may change.
	identityFlags = "source wait-for from to fps keyframes sizes pixels rotate fit start size format shard"
	// videoFlags apply only to videos.
	videoFlags = "fps sizes pixels start keyframes rotate fit hwaccel direct-read from to"
)

// options returns the flags that need no parsing as the options of package filerun.
func (fl *ingestFlags) options(cmd *cobra.Command, source wire.SourceID) filerun.Options {
	opts := filerun.Options{
		RunOptions: fl.run.options(source),
		Stdin:      cmd.InOrStdin(),
		Objects:    fl.objects,
		Recursive:  fl.recursive,
		Include:    fl.include,
		Shard:      fl.shard.Shard,
		Format:     filerun.Format(fl.format),
		Size:       fl.size,
		TTL:        fl.ttl,
		Period:     fl.period,
		Decoding:   fl.decoding,
		Resume:     fl.resume,
		Identity:   map[string]string{},
	}
	opts.Kind, opts.NoDefaultExcludes = fl.kind, fl.allFiles
	if cmd.Flags().Changed("count") {
		opts.Count = &fl.count
	}

	for _, name := range strings.Fields(identityFlags) {
		opts.Identity[name] = cmd.Flag(name).Value.String()
	}

	for _, name := range strings.Fields(videoFlags) {
		if cmd.Flags().Changed(name) {
			opts.VideoFlag = name
			break
		}
	}
	return opts
}

// parseStart reads --start. It replaces a text such as yesterday by what it means now, so that a
// progress file does not let the same job go on with other times.
func parseStart(s *command.Session, text string) (time.Time, error) {
	start, err := units.ParseTime(text, time.Now())
	if err != nil {
		return start, command.Usagef(s.Cmd, "--start: %v", err)
	}
	if start.Unix() < 0 || start.Year() > 5000 {
		return start, command.Usagef(s.Cmd, "--start: %q is not a time from 1970 to 5000: give one such as 2026-01-31T23:59:59Z", text)
	}

	if _, err := time.Parse(time.RFC3339, text); err != nil {
		command.Must(s.Cmd.Flags().Set("start", start.Format(time.RFC3339Nano)))
	}
	return start, nil
}
