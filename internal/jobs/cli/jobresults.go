package cli

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"mime"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/lib/shell"
)

const jobResultsHelp = `Each line is a JSON object with "key", the key of the input. JSON and text of up to
16 MiB are its "value". Any other result has "object", "size" and, if it has one,
"content_type" instead; fetch it with framedb object get. The frames of a video, and
the rows that a function has yielded, have both: their "value" is a list.

A directory is scanned first. Results of deleted or changed inputs and of other
versions are left out. For a set of buckets, "bucket" names the member. The output is
JSON also with -o table. If objects are left, the command prints the results so far,
and exits with 4.

With -o csv, each field of a JSON object is a column, a list of objects gives a row for
each, and other nested values are JSON in their cell. A text that a spreadsheet would
take for a formula gets an apostrophe before it.`

// maxPrintedResult bounds the memory for one line.
const maxPrintedResult = 16 << 20

// jobResultLine has Value, or the fields after it. For a result of JSON lines it has both.
type jobResultLine struct {
	Bucket wire.FrameDBID `json:"bucket,omitempty"` // only for a set, whose members may have the same keys
	Key    objects.Key    `json:"key"`
	Value  any            `json:"value,omitempty"`

	Object      string `json:"object,omitempty"`
	Size        *int64 `json:"size,omitempty"`
	ContentType string `json:"content_type,omitempty"`
}

type resultsFlags struct {
	client.JobResultsOptions
	escapeFormulas  bool
	allowUnfinished bool
}

func jobResults(a *command.App) *cobra.Command {
	var flags resultsFlags
	selection := &flags.Selection

	cmd := &cobra.Command{
		Use:               "results DIRECTORY|BUCKET[/FOLDER] NAME",
		Short:             "Print a job's results as JSON lines or CSV",
		Long:              "Print a job's results as JSON lines or CSV.\n\n" + jobResultsHelp,
		Example:           "  framedb job results ./photos detect -o csv > boxes.csv\n  framedb job results corpus/docs/ words",
		ValidArgsFunction: completeJob(a),
		PersistentPreRun: func(cmd *cobra.Command, _ []string) { // readingS3 takes PreRunE
			a.Logger = slog.New(mixtureWarning{slog.DiscardHandler, cmd.ErrOrStderr()})
		},
		RunE: a.RunOnTarget(func(ctx context.Context, s *command.Session, args []string) error {
			return printJobResults(ctx, s, args, flags)
		}),
	}

	f := cmd.Flags()
	command.AddKindFlag(cmd, &selection.Kind, "print only the results of")
	f.StringArrayVar(&selection.Include, "include", nil, "print only the results of inputs whose names match this pattern; may be repeated")
	f.StringArrayVar(&selection.Exclude, "exclude", nil, "leave out the inputs whose names match this pattern; may be repeated")
	f.BoolVar(&flags.MissingInputs, "missing-inputs", false, "also print the results whose inputs are gone")
	f.BoolVar(&flags.allowUnfinished, "partial", false, "succeed although the job is unfinished")
	f.BoolVar(&flags.escapeFormulas, "escape-formulas", true, "in CSV, put an apostrophe before a text that a spreadsheet would compute")
	f.VarP(resultsFormat{&a.Output}, "output", "o", "output format: json or csv")
	f.Lookup("output").DefValue = string(command.FormatJSON)
	command.Must(cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"json", "csv"}, cobra.ShellCompDirectiveNoFileComp)))
	return cmd
}

func printJobResults(ctx context.Context, s *command.Session, args []string, flags resultsFlags) error {
	where, folder := args[0], ""
	if !command.NamesDirectory(where) {
		where, folder, _ = strings.Cut(where, "/")
	}

	job, target, err := jobOf(ctx, s, []string{where, args[1]})
	if err != nil {
		return err
	}

	var status wire.Job
	if folder != "" {
		if status, err = job.Status(ctx); err != nil {
			return err
		}
	}
	if folder != "" && strings.TrimSuffix(folder, "/") != strings.TrimSuffix(status.Folder, "/") {
		return wire.Errorf(wire.CodeConflict, "job %s processes the folder %q, not %.300q: give that folder, or only the bucket",
			status.Name, status.Folder, folder)
	}

	if err := checkOutputIsNoInput(ctx, s, job, target); err != nil {
		return err
	}

	var end wire.JobProgress
	flags.OnEnd = func(progress wire.JobProgress) { end = progress }
	flags.Partial = true // the output is completed first

	write := printResultLines
	if s.Output == formatCSV {
		write = printResultsCSV
	}
	if err := write(ctx, s, job, target, flags); err != nil {
		return err
	}

	if end.ScanError != "" {
		s.Note("warning: the scan has failed, so the results are for the files as last seen: %s", command.Printable(end.ScanError))
	}
	if end.MissingInputs > 0 && !flags.MissingInputs {
		s.Note("warning: results whose files are gone are left out (%d): --missing-inputs includes them", end.MissingInputs)
	}

	if status, err = job.Status(ctx); err != nil { // after the reader's scan
		return err
	}
	left, failed := jobwire.MissingResults(flags.Selection, target.Files, status, end)

	see := s.CommandLine() + " job status " + command.Printable(shell.Join(where, string(status.Name)))
	if left > 0 && !flags.allowUnfinished && status.Folder != "recordings/" { // a live camera always has a new segment
		return wire.Errorf(wire.CodeConflict, "job %s is unfinished, so the results lack objects (%d): run it to its end, or give --partial; see %s",
			status.Name, left, see)
	}
	if left+failed > 0 {
		s.Note("warning: the results lack objects that are left or have failed (%d): see %s", left+failed, see)
	}
	return nil
}

// checkOutputIsNoInput fails if the shell has sent the output to a file that the next run would process.
func checkOutputIsNoInput(ctx context.Context, s *command.Session, job *client.Job, target command.JobTarget) error {
	out, isFile := s.Out.(*os.File)
	if !isFile {
		return nil
	}
	if info, err := out.Stat(); err != nil || !info.Mode().IsRegular() {
		return nil
	}

	path, _ := os.Readlink(fmt.Sprintf("/proc/self/fd/%d", out.Fd())) // only Linux has it
	var names []string
	if target.Path == "" {
		names = linkedKeys(ctx, s, target.Bucket, path)
	} else if name, isBelow := strings.CutPrefix(path, target.Path+"/"); isBelow {
		names = []string{name}
	}

	for _, name := range names {
		if isInput, _ := job.SelectsFile(ctx, name); !isInput { // reading the results reports any error
			continue
		}

		pattern := name
		if target.Path == "" { // a key is no path below the job's folder
			pattern = filepath.Base(name)
		}
		return wire.Errorf(wire.CodeConflict, "the next run would take the output for an input: delete %s and write to another directory, "+
			"or run the job with --exclude %[1]s", command.Printable(shell.Quote(pattern)))
	}
	return nil
}

// linkedKeys returns the keys that the links of a bucket or a set give a local file. A narrow token sees no origins.
func linkedKeys(ctx context.Context, s *command.Session, name wire.FrameDBID, path string) (keys []string) {
	buckets, _ := s.Client.BucketsNamed(ctx, name) // reading the results reports any error
	for _, bucket := range buckets {
		for _, link := range bucket.Links {
			origin, err := filepath.EvalSymlinks(link.Origin)
			if below, isBelow := strings.CutPrefix(path, origin+"/"); isBelow && err == nil && filepath.IsAbs(link.Origin) {
				keys = append(keys, link.Folder+below)
			}
		}
	}

	slices.Sort(keys)
	return slices.Compact(keys)
}

func printResultLines(ctx context.Context, s *command.Session, job *client.Job, target command.JobTarget, flags resultsFlags) error {
	var damaged int
	var firstDamage error

	for result, err := range job.ReadResults(ctx, flags.JobResultsOptions) {
		if err != nil {
			return err
		}

		line := jobResultLine{Key: result.Key}
		if result.Bucket != target.Bucket {
			line.Bucket = result.Bucket
		}
		if line.Value, err = valueOfResult(ctx, result); err != nil {
			err = fmt.Errorf("the result for %q: %w", result.Key, err)
			if wire.CodeOf(err) != wire.CodeCorrupt {
				return err
			}

			damaged, firstDamage = damaged+1, cmp.Or(firstDamage, err)
			continue
		}
		if line.Value == nil || isJSONLines(result.ContentType) {
			line.Object = fmt.Sprintf("%s/%s", result.Bucket, result.StoredKey())
			line.Size, line.ContentType = &result.Size, result.ContentType
		}

		if err := writeJSONLine(s.Out, line); err != nil {
			return err
		}
	}

	if damaged > 0 {
		return fmt.Errorf("%s cannot be read, and all others are printed. The first is %w", command.Plural(damaged, "result"), firstDamage)
	}
	return nil
}

// valueOfResult returns nil for a result that a line of JSON cannot hold.
func valueOfResult(ctx context.Context, result *client.JobItem) (any, error) {
	media, _, _ := mime.ParseMediaType(result.ContentType)
	isJSON := media == "application/json" || strings.HasSuffix(media, "+json")
	isLines := isJSONLines(result.ContentType)
	if result.Size > maxPrintedResult || (!isJSON && !isLines && !strings.HasPrefix(media, "text/")) {
		return nil, nil
	}

	data, err := result.Bytes(ctx)
	switch {
	case err != nil || !utf8.Valid(data):
		return nil, err
	case isLines:
		return listOfLines(data), nil
	case !isJSON:
		return string(data), nil
	case json.Valid(data):
		return json.RawMessage(data), nil
	}
	return nil, nil
}

// isJSONLines recognizes the types that Python's jobs give to frames and to rows.
func isJSONLines(contentType string) bool {
	media, _, _ := mime.ParseMediaType(contentType)
	return strings.HasPrefix(media, "application/vnd.framedb.") && strings.HasSuffix(media, "+jsonl")
}

// listOfLines joins JSON lines into a JSON array. It returns nil if a line is not JSON.
func listOfLines(data []byte) any {
	list := []byte{'['}
	for line := range bytes.Lines(data) {
		if !json.Valid(line) {
			return nil
		}

		if len(list) > 1 {
			list = append(list, ',')
		}
		list = append(list, line...)
	}
	return json.RawMessage(append(list, ']'))
}

// writeJSONLine also escapes the control characters that JSON allows in strings, and terminals obey.
func writeJSONLine(w io.Writer, v any) error {
	var plain, escaped bytes.Buffer
	e := json.NewEncoder(&plain)
	e.SetEscapeHTML(false)
	if err := e.Encode(v); err != nil {
		return err
	}

	for _, c := range plain.String() {
		if c != '\n' && (unicode.IsControl(c) || unicode.Is(unicode.Bidi_Control, c)) {
			fmt.Fprintf(&escaped, `\u%04x`, c)
		} else {
			escaped.WriteRune(c)
		}
	}

	_, err := escaped.WriteTo(w)
	return err
}

// mixtureWarning prints the warning about results of several functions, which the client only logs.
type mixtureWarning struct {
	slog.Handler
	stderr io.Writer
}

func (mixtureWarning) Enabled(_ context.Context, l slog.Level) bool { return l == slog.LevelWarn }

func (w mixtureWarning) Handle(_ context.Context, record slog.Record) error {
	for attr := range record.Attrs {
		if parts, _ := attr.Value.Any().([]string); attr.Key == "differences" {
			what := command.JoinSet(", which differ in ", "the results come from several functions", strings.Join(parts, ", "))
			fmt.Fprintf(w.stderr, "warning: %s: to compute all with one, run the job with a new --version\n", command.Printable(what))
		}
	}
	return nil
}
