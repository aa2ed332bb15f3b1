package sources

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/memory/framewrite"
	"github.com/framedb/framedb/internal/memory/metadata"
)

// putOptions are the flags of frame put.
type putOptions struct {
	tag         string
	sizes       []string
	count       int64
	frame       uint64
	singleFrame bool
	time        string
	meta        string
	template    framewrite.Frame // from --count, --format, --time and --meta
}

func framePut(a *command.App) *cobra.Command {
	var o putOptions
	cmd := &cobra.Command{
		Use:   "put SOURCE FILE...",
		Short: "Write files as frames",
		Long: `Write files as frames of consecutive numbers, or with --together as the sizes of
one frame. The size of a picture (JPEG, PNG, WebP, GIF, PNM, BMP) is read from the
file.

Without --frame the first number is the time in milliseconds, so that one put
does not overwrite another. --count defaults to the mapping's ref_count.`,
		Example:           "  framedb frame put camera-001 shot.jpg --count 2\n  framedb frame put camera-001 big.bin small.bin --together --size 1920x1080,608x608",
		ValidArgsFunction: a.CompleteSources(command.CompleteFiles),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			return putFrames(ctx, s, wire.SourceID(args[0]), args[1:], o)
		}),
	}
	f := cmd.Flags()
	f.StringSliceVar(&o.sizes, "size", nil, "WxH, one for all files or one for each")
	f.Int64Var(&o.count, "count", 0, "reference count of the frame (default: the mapping's ref_count, else 1)")
	f.Uint64Var(&o.frame, "frame", 0, "number of the first frame (default: the time in milliseconds)")
	f.BoolVar(&o.singleFrame, "together", false, "the files are the sizes of one frame")
	f.StringVar(&o.time, "time", "", "when the frame was taken, as in 2026-01-31T23:59:59Z (default: now)")
	f.StringVar(&o.template.Format, "format", "", "pixel format of raw data, as ffmpeg names it, such as bgr24")
	f.StringVar(&o.meta, "meta", "", "file with JSON of your own that consumers get with the frame, at most 4 KiB; - is stdin")
	addTagFlag(a, cmd, &o.tag)
	return cmd
}

// putOutput is the output of frame put for one frame.
type putOutput struct {
	Frame    string   `json:"frame"` // P__n
	CountKey string   `json:"count_key"`
	Count    int64    `json:"count"`
	Keys     []string `json:"keys"`
	Bytes    int      `json:"bytes"`
}

func putFrames(ctx context.Context, s *command.Session, source wire.SourceID, files []string, o putOptions) error {
	if n := len(o.sizes); n > 1 && n != len(files) {
		return command.Usagef(s.Cmd, "%d sizes for %d files: give one for all or one for each", n, len(files))
	}
	if err := command.CheckSizes(s.Cmd, "size", o.sizes); err != nil {
		return err
	}
	if err := parseFrameInfo(s, &o); err != nil {
		return err
	}
	mapping, err := findMapping(ctx, s, source, wire.NodeTag(o.tag))
	if err != nil {
		return err
	}
	if s.Cmd.Flags().Changed("count") {
		if o.template.Count = &o.count; o.count < 1 {
			return command.Usagef(s.Cmd, "--count must be at least 1")
		}
	}
	if !s.Cmd.Flags().Changed("frame") {
		o.frame = uint64(time.Now().UnixMilli())
	}
	store, err := openFrames(ctx, s, mapping)
	if err != nil {
		return err
	}
	all, err := writeFiles(ctx, s, store, mapping, files, o)
	noteOtherSizes(s, all, metadata.Parse(mapping.Metadata).Sizes)
	if len(all) == 0 && err != nil {
		return err
	}
	return cmp.Or(err, s.Print(command.NotNil(all), func() { writtenTable(s, all) }))
}

// parseFrameInfo parses --time and --meta into o.template.
func parseFrameInfo(s *command.Session, o *putOptions) (err error) {
	if o.time != "" {
		if o.template.Time, err = units.ParseTime(o.time, time.Now()); err != nil {
			return command.Usagef(s.Cmd, "--time: %v", err)
		}
	}
	if o.meta == "" {
		return nil
	}
	text, err := command.ReadInput(s.Cmd.InOrStdin(), o.meta, wire.MaxMetadata)
	o.template.Meta = strings.TrimSpace(string(textfile.Decode(text)))
	return err
}

// noteOtherSizes warns about sizes that the mapping does not list, because a decrement
// does not delete them by default. If the mapping lists no sizes, a decrement deletes all
// sizes.
func noteOtherSizes(s *command.Session, all []putOutput, sizes []string) {
	if len(sizes) == 0 {
		return
	}
	noted := map[string]bool{}
	for _, w := range all {
		for _, key := range w.Keys {
			_, size, _ := wire.ParseDataKey(key)
			if !slices.Contains(sizes, size) && !noted[size] {
				noted[size] = true
				s.Note("%s is not among the mapping's sizes: pass it to frame decr with --sizes", size)
			}
		}
	}
}

// writeFiles returns the frames that it wrote, even with an error.
func writeFiles(ctx context.Context, s *command.Session, store frameStore, m wire.Mapping, files []string, o putOptions) ([]putOutput, error) {
	bar := s.Progress("writing")
	defer bar.Finish()
	step := 1
	if o.singleFrame {
		step = len(files)
	}
	targets := []framewrite.Target{{Tag: m.NodeTag, Metadata: metadata.Parse(m.Metadata)}}
	var all []putOutput
	for i := 0; i < len(files); i += step {
		f := o.template
		f.Key = wire.NewFrameKey(m.Source, 0, 0, o.frame+uint64(i/step))
		for j := i; j < i+step; j++ {
			p, err := readPicture(s.Cmd.InOrStdin(), files[j], sizeAt(o.sizes, j))
			if err != nil {
				return all, err
			}
			f.Sizes = append(f.Sizes, p)
		}
		writes, err := framewrite.Plan(f, targets, framewrite.Rules{Chosen: true})
		if err == nil {
			err = store.put(ctx, writes[0])
		}
		if err != nil {
			return all, fmt.Errorf("%s: %w", strings.Join(files[i:i+step], ", "), err)
		}
		w := putOutput{Frame: f.Key.String(), CountKey: f.Key.Count(), Count: writes[0].Count}
		for _, p := range f.Sizes {
			w.Keys = append(w.Keys, f.Key.Data(p.Name))
			w.Bytes += len(p.Data)
		}
		all = append(all, w)
		bar.Set(i+step, len(files), files[i])
	}
	return all, nil
}

func sizeAt(sizes []string, i int) string {
	switch len(sizes) {
	case 0:
		return ""
	case 1:
		return sizes[0]
	}
	return sizes[i]
}

// readPicture reads a file, or stdin if name is "-". If size is empty, it takes the size
// from the picture's header.
func readPicture(stdin io.Reader, name, size string) (framewrite.Size, error) {
	data, err := command.ReadInput(stdin, name, wire.MaxFrame+1)
	if err != nil {
		return framewrite.Size{}, err
	}
	return framewrite.PictureOf(data, name, size)
}

func writtenTable(s *command.Session, all []putOutput) {
	t := command.NewTable(s.Out, "COUNT KEY", "COUNT", "BYTES", "KEYS")
	for _, w := range all {
		t.Row(w.CountKey, w.Count, w.Bytes, strings.Join(w.Keys, " "))
	}
	t.Flush()
}
