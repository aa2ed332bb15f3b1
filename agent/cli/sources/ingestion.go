package sources

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/retry"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

func ingestionCommand(a *command.App) *cobra.Command {
	return command.Group("ingestion", "Configure how the frames of a source are ingested",
		ingestionSet(a), ingestionUpdate(a))
}

// ingestionFlags are the flags of ingestion set and ingestion update.
type ingestionFlags struct {
	spec                wire.IngestionSpec
	batchBytes, keep    command.ByteSize
	linger, ttl, keepTo time.Duration
	queue               wire.IngestQueue
	directory           wire.IngestDirectory
	video               CameraFlags
}

func ingestionSet(a *command.App) *cobra.Command {
	var o ingestionFlags
	var yes bool
	cmd := &cobra.Command{
		Use:   "set SOURCE",
		Short: "Replace the ingestion settings of a source",
		Long: `Replace all ingestion settings of a source. Omitted settings return to their defaults,
which suit most sources. --keep-age, --keep-bytes and --keep-frames apply to frames in
memory; use --ttl to expire frames in a persistent instance. --keep-age counts from when
the cluster's owner first saw a frame, and starts again when the owner changes or restarts.
--keep-bytes does not count the pixels of a local source.

The command prints each input and recording that it removes, and asks first on a terminal.
To change only some settings, use ingestion update, camera update or recording start.

With --directory, an agent ingests the pictures in each file of a directory after its
writer has closed it. It then moves the file to --directory-done, or DELETES it.
Without --target, deleting needs --directory-delete. With --format data and --target,
each file of any kind is stored unchanged instead, once it has not changed for 10 s.
Its key is its path below the directory. Only --ttl applies to such files, and their
extensions give their content types. A file that cannot become an object moves to the
folder bad. To return to pictures, first set the ingestion without a directory.

The agent takes the oldest file first. It ignores hidden files, symlinks, the folders bad
and done, and partial uploads such as *.part and *.tmp. If it cannot see a file's writers,
it keeps the stored file in the folder .framedb-*-stored for up to an hour, and stores what
is appended. Delete that folder when you stop watching the directory.

With --queue-kind stream, a group that reads but does not acknowledge keeps its entries,
and can fill the cluster. The sorted set KEY:ingested lists the entries that wait for
other groups, and stays when you remove the ingestion.

With --camera, an agent decodes a network camera and reconnects whenever it fails.
Responses show its URL as rtsp://host:port/...; give that form to keep the stored URL
and login.`,
		Example: "  framedb ingestion set gate --camera rtsp://192.0.2.7/main --camera-login-file login.txt --fps 5\n" +
			"  framedb ingestion set camera-001 --target archive --ack durable\n" +
			"  framedb ingestion set inbox --target archive --format data --directory-node node1 --directory /in --directory-subfolders\n" +
			"  framedb ingestion set camera-001 --ttl 1m --keep-frames 1000\n" +
			"  framedb ingestion set camera-001 --directory-node node1 --directory /in/camera-001 --directory-done /old/camera-001",
		ValidArgsFunction: a.CompleteSources(nil),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			spec, err := o.toSpec(s.Cmd)
			if err != nil {
				return err
			}
			in, err := replaceIngestion(ctx, s, wire.SourceID(args[0]), spec, yes)
			if err != nil {
				return err
			}
			if in.Camera != nil {
				s.Note("an agent is connecting to the camera: see framedb ingest status %s", in.Source)
			}
			return printIngestion(ctx, s, &in)
		}),
	}
	o.add(a, cmd)
	o.video.add(cmd, &o.spec)
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "do not ask for confirmation")
	command.Must(cmd.RegisterFlagCompletionFunc("record", a.CompleteStorage(-1)))
	return cmd
}

// printIngestion prints changed settings, with their warnings.
func printIngestion(ctx context.Context, s *command.Session, in *wire.Ingestion) error {
	if d := in.Directory; d != nil && d.Done == "" && !d.Delete {
		stored := "their frames"
		if d.Format == wire.DirectoryData {
			stored = "they"
		}
		s.Note("files in %s are deleted when %s are stored: give --directory-done DIR to keep them", d.Path, stored)
	}
	NoteRecording(ctx, s, in)
	return s.Print(in, func() { ingestionTable(s, []wire.Ingestion{*in}) })
}

// add adds the flags that are not about a camera or a recording.
func (fl *ingestionFlags) add(a *command.App, cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar((*string)(&fl.spec.Target), "target", "", "the persistent instance that stores the frames (default: the source's cluster)")
	f.StringSliceVar(&fl.spec.Sizes, "sizes", nil, "the sizes to store, such as 1920x1080,608x608 (default: from the mapping's metadata)")
	f.IntVar(&fl.spec.RefCount, "ref-count", 0, "reference count of each frame (default: from the mapping's metadata)")
	f.StringVar((*string)(&fl.spec.Ack), "ack", "", "what an acknowledgement means: received, master, replicated:N or durable (default: most members have the frame)")
	f.IntVar(&fl.spec.BatchFrames, "batch-frames", 0, "write a batch when it has this many frames")
	f.Var(&fl.batchBytes, "batch-bytes", "write a batch when it has this many bytes")
	f.DurationVar(&fl.linger, "linger", 0, "write a batch when it has waited this long")
	f.DurationVar(&fl.ttl, "ttl", 0, "time until a frame expires, regardless of its reference count (default: never)")
	f.DurationVar(&fl.keepTo, "keep-age", 0, "delete older frames from memory, regardless of their reference counts")
	f.Var(&fl.keep, "keep-bytes", "delete the oldest frames from memory above this total size")
	f.Int64Var(&fl.spec.Retention.Frames, "keep-frames", 0, "delete the oldest frames from memory above this number")
	f.StringVar((*string)(&fl.queue.Cluster), "queue-cluster", "", "ingest from a Redis queue in this cluster, one picture per element")
	f.StringVar(&fl.queue.Key, "queue-key", "", "the key of the queue, to which producers LPUSH, or XADD the field frame")
	f.StringVar((*string)(&fl.queue.Kind), "queue-kind", string(wire.QueueList), "list or stream")
	f.StringVar(&fl.queue.Group, "queue-group", "", "the consumer group of a stream (default framedb)")
	f.StringVar(&fl.directory.Path, "directory", "", "ingest the files of this directory, and then move or delete them")
	f.StringVar((*string)(&fl.directory.Node), "directory-node", "", "the node that has the directory")
	f.StringVar(&fl.directory.Pattern, "directory-pattern", "", "only files that match this pattern, such as *.jpg; case is ignored (default *)")
	f.BoolVar(&fl.directory.Subfolders, "directory-subfolders", false, "include subdirectories")
	f.StringVar(&fl.directory.Done, "directory-done", "", "move files here after their frames are stored")
	f.BoolVar(&fl.directory.Delete, "directory-delete", false, "delete files after their frames are stored (the default with --target)")
	f.StringVar((*string)(&fl.directory.Format), "format", "", "data stores each file of --directory unchanged in --target (default: the files hold images)")
	command.Must(cmd.RegisterFlagCompletionFunc("target", a.CompleteStorage(-1)))
	command.Must(cmd.RegisterFlagCompletionFunc("queue-cluster", a.CompleteClusters(-1)))
}

// toSpec converts the flags into a spec.
func (fl *ingestionFlags) toSpec(cmd *cobra.Command) (wire.IngestionSpec, error) {
	spec := fl.spec
	spec.BatchBytes, spec.Retention.Bytes = int64(fl.batchBytes), int64(fl.keep)
	spec.Linger, spec.TTL, spec.Retention.Age = fl.linger.Milliseconds(), fl.ttl.Milliseconds(), fl.keepTo.Milliseconds()
	given := cmd.Flags().Changed
	if given("queue-cluster") || given("queue-key") || given("queue-group") {
		if fl.queue.Cluster == "" || fl.queue.Key == "" {
			return spec, command.Usagef(cmd, "give --queue-cluster and --queue-key, or neither")
		}
		spec.Queue = &fl.queue
	}
	directoryFlags := []string{"directory", "directory-node", "directory-pattern", "directory-done", "directory-delete", "directory-subfolders", "format"}
	if slices.ContainsFunc(directoryFlags, given) {
		if fl.directory.Node == "" || fl.directory.Path == "" {
			return spec, command.Usagef(cmd, "give --directory and --directory-node, or neither")
		}
		spec.Directory = &fl.directory
	}
	if err := command.CheckSizes(cmd, "sizes", spec.Sizes); err != nil {
		return spec, err
	}
	err := fl.video.apply(cmd, &spec)
	return spec, err
}

// inFlag rewrites an error about a field of wire.IngestionSpec to name the flag.
func inFlag(err error) error {
	return command.WithFlagName(err, map[string]string{
		"target": "--target", "sizes": "--sizes", "ref_count": "--ref-count", "ack": "--ack",
		"batch_frames": "--batch-frames", "batch_bytes": "--batch-bytes",
		"linger_ms": "--linger (in ms)", "ttl_ms": "--ttl (in ms)",
		"retention.age_ms": "--keep-age (in ms)", "retention.bytes": "--keep-bytes", "retention.frames": "--keep-frames",
		"queue.cluster": "--queue-cluster", "queue.key": "--queue-key", "queue.kind": "--queue-kind", "queue.group": "--queue-group",
		"directory.path": "--directory", "directory.node": "--directory-node",
		"directory.pattern": "--directory-pattern", "directory.done": "--directory-done", "directory.subfolders": "--directory-subfolders",
		"directory.format": "--format", "directory.delete": "--directory-delete",
		"camera": "--camera", "camera.url": "--camera", "camera.login": "--camera-login-file", "camera.node": "--camera-node", "fps": "--fps", "pixels": "--pixels",
		"camera.ca": "--camera-ca-file", "camera.insecure": "--camera-insecure", "keyframes": "--keyframes", "rotate": "--rotate", "fit": "--fit", "on_demand": "--on-demand", "record.only": "--record-only",
		"record": "--record", "record.instance": "--record", "record.keep_ms": "--record-keep (in ms)", "record.url": "--record-url", "record.offset_ms": "--record-offset (in ms)",
	})
}

func printReset(s *command.Session, in *wire.Ingestion) {
	noteRemoved(s, in.Source, removedBy(&in.IngestionSpec, &wire.IngestionSpec{}))
	fmt.Fprintf(s.Out, "%s uses the default ingestion settings\n", in.Source)
}

func ingestionTable(s *command.Session, all []wire.Ingestion) {
	t := command.NewTable(s.Out, "SOURCE", "TARGET", "SIZES", "ACK", "REF COUNT", "TTL", "KEEP", "BATCH", "FROM")
	for i := range all {
		in := &all[i]
		t.Row(in.Source, in.Target, command.Join(in.Sizes), in.Ack, command.IfSet(in.RefCount, in.RefCount), command.IfSet(in.TTL, command.Millis(in.TTL)), keepCell(&in.Retention), batchCell(&in.IngestionSpec), fromCell(&in.IngestionSpec))
	}
	t.Flush()
}

func keepCell(r *wire.Retention) string {
	return command.JoinSet(", ", command.IfSet(r.Age, command.Millis(r.Age)), command.IfSet(r.Bytes, command.FormatBytes(r.Bytes)), command.IfSet(r.Frames, command.Plural(int(r.Frames), "frame")))
}

func batchCell(s *wire.IngestionSpec) string {
	return command.JoinSet(", ", command.IfSet(s.BatchFrames, command.Plural(s.BatchFrames, "frame")), command.IfSet(s.BatchBytes, command.FormatBytes(s.BatchBytes)), command.IfSet(s.Linger, command.Millis(s.Linger)))
}

// fromCell describes the inputs from which agents fetch frames.
func fromCell(spec *wire.IngestionSpec) string {
	var parts []string
	if q := spec.Queue; q != nil {
		parts = append(parts, fmt.Sprintf("%s %s in %s", q.Kind, q.Key, q.Cluster))
	}
	if d := spec.Directory; d != nil {
		afterwards := "then deleted"
		if d.Done != "" {
			afterwards = "then moved to " + d.Done
		}
		if d.Format != "" {
			afterwards = "as " + string(d.Format) + ", " + afterwards
		}
		parts = append(parts, fmt.Sprintf("%s on %s (%s)", d.Path, d.Node, afterwards))
	}
	if spec.Camera != nil {
		parts = append(parts, cameraCell(spec))
	}
	if spec.Record != nil {
		parts = append(parts, RecordCell(spec.Record))
	}
	return strings.Join(parts, ", ")
}

// recorderTimeout is how long a command waits for the group of a recording.
const recorderTimeout = 3 * time.Second

// NoteRecording warns of settings under which groups or a recording get no frames. Otherwise it
// waits for the recording's group, so that a script's next frames are recorded.
func NoteRecording(ctx context.Context, s *command.Session, in *wire.Ingestion) {
	byGroup := recorded.ByGroup(&in.IngestionSpec)
	if in.Target == "" && !byGroup {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, recorderTimeout)
	defer cancel()
	source, err := s.Client.Source(ctx, in.Source)
	hasGroups := slices.ContainsFunc(source.Routes, func(m wire.Route) bool { return wire.HasGroups(m.Metadata) })
	remedy := howToMap(in.Source)
	if len(source.Routes) > 0 {
		remedy = fmt.Sprintf("framedb source metadata %s --node-tag %s --groups", in.Source, source.Routes[0].NodeTag)
	}
	if byGroup && len(source.Routes) > 0 && source.Routes[0].Stage != nil {
		stage := source.Routes[0].Stage
		s.Note("warning: this stores the pictures of %s again. To record only the results, run framedb recording stop %s, then framedb recording start --stage %s --to %s",
			stage.Origin, in.Source, stage.Group, in.Record.Instance)
	}

	switch {
	case err != nil && !errors.Is(err, wire.ErrNotFound): // the settings are stored anyway
	case in.Target != "" && (hasGroups || byGroup):
		s.Note("warning: with --target, the consumer groups of %s get no ingested frames. To store the video and deliver it too, run framedb ingestion update %[1]s --target='', then framedb recording start %[1]s --to %[2]s", in.Source, in.Target)
	case byGroup && !hasGroups && in.Camera != nil:
		s.Note("warning: if the camera sends JPEGs, nothing is recorded until %s has consumer groups: %s", in.Source, remedy)
	case byGroup && !hasGroups:
		s.Note("warning: nothing is recorded until %s has consumer groups: %s", in.Source, remedy)
	case byGroup:
		for more := true; more; more = retry.Sleep(ctx, 20*time.Millisecond) {
			list, _ := s.Client.Groups(ctx, source.Routes[0].Cluster)
			if slices.ContainsFunc(list.Groups, func(g wire.Group) bool { return g.Name == recorded.Group(in.Source) && len(g.Consumers) > 0 }) {
				return
			}
		}
	}
}

// howToMap returns the remedy for a source without groups. Mapping the name of a stage's source would block that stage.
func howToMap(source wire.SourceID) string {
	command := "framedb source map " + string(source) + " --groups"
	if stage, _, found := strings.Cut(string(source), "."); found {
		return "start the stage " + stage + ", which maps it; if that is no stage, run " + command
	}
	return command
}

func NoteUnstoredOf(ctx context.Context, s *command.Session, of wire.RecordingOf) {
	s.NoteUnstored(ctx, func(w wire.WaitingSegments) bool { return recorded.Of(w.Source, w.Results) == of })
}

// WithUnstoredOfSource follows an action that ends the recording of its argument with NoteUnstoredOf.
func WithUnstoredOfSource(run command.Action) command.Action {
	return func(ctx context.Context, s *command.Session, args []string) error {
		err := run(ctx, s, args)
		if err == nil {
			NoteUnstoredOf(ctx, s, wire.RecordingOf{Source: wire.SourceID(args[0])})
		}
		return err
	}
}
