package filerun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/internal/cameras/video"
	"github.com/framedb/framedb/internal/lib/images"
	"github.com/framedb/framedb/internal/lib/objectdir"
)

// inputKind says how ingest treats a file.
type inputKind int

const (
	inputOther     inputKind = iota // the reader of pictures and frames judges it
	inputPicture                    // of a known format, whether that is supported or not
	inputAnimation                  // a picture that can also be read as a video
	inputVideo
)

// ingestInput is one file or object of ingest, or - for stdin.
type ingestInput struct {
	path     string
	name     string       // for meta.file
	object   *objectInput // nil for a file
	kind     inputKind
	leftOut  error // why it is not sent, although it has pictures
	stamp    fileStamp
	isStream bool // it can be read only once
}

// fileStamp is what a listing says about an input.
type fileStamp struct {
	size     int64
	modified int64 // in Unix nanoseconds; 0 for an object
}

func stampOf(info fs.FileInfo) fileStamp { return fileStamp{info.Size(), info.ModTime().UnixNano()} }

func (in ingestInput) isVideo() bool { return in.kind == inputVideo }

// inputFile is an opened ingestInput.
type inputFile interface {
	io.ReaderAt
	io.Closer
}

var errNotRegular = errors.New("it is no regular file")

// open opens an object or a regular file, and returns its size. A pipe could not be read again.
func (in ingestInput) open(ctx context.Context) (inputFile, int64, error) {
	if in.object != nil {
		r, err := in.object.open(ctx)
		if err != nil {
			return nil, 0, err
		}
		return r, r.info.Size, nil
	} else if in.path == "-" {
		return nil, 0, errNotRegular
	}
	info, err := os.Stat(in.path)
	if err != nil || !info.Mode().IsRegular() {
		return nil, 0, cmp.Or(err, errNotRegular)
	}
	file, err := os.Open(in.path)
	return file, info.Size(), err
}

const (
	// videoExtensions mark the files that go to ffmpeg although their first bytes are unknown. They
	// include playlists, for which it gives the better error.
	videoExtensions = ".264 .265 .asf .avi .dav .dv .ffconcat .flv .h264 .h265 .hevc .ivf .m2ts .m2v .m3u .m3u8 .m4v .mkv .mov .mp4 .mpd .mpeg .mpg .mts .mxf .nut .ogv .ts .webm .wmv .y4m"
)

func hasExtension(path, list string) bool {
	return slices.Contains(strings.Fields(list), strings.ToLower(filepath.Ext(path)))
}

// kindOf reads the start of a file. For an object, a common extension saves that request.
func kindOf(ctx context.Context, in ingestInput) inputKind {
	if in.object != nil && hasExtension(in.path, videoExtensions) {
		return inputVideo
	} else if in.object != nil && hasExtension(in.path, ".jpg .jpeg") {
		return inputPicture
	}
	file, size, err := in.open(ctx)
	if err != nil {
		return inputOther
	}
	defer file.Close()
	start := make([]byte, 64)
	n, _ := file.ReadAt(start, 0)
	switch isVideo, known := images.IsVideo(start[:n]); {
	case isVideo || !known && hasExtension(in.path, videoExtensions):
		return inputVideo
	case !known:
		return inputOther
	case slices.Contains([]string{"GIF", "PNG"}, video.Animation(io.NewSectionReader(file, 0, size))):
		return inputAnimation
	}
	return inputPicture
}

// listInputs returns the files and objects of ingest's arguments, and notes the entries that it skips.
func (s *session) listInputs(ctx context.Context, args []string, o *Options) ([]ingestInput, error) {
	var listed []inputArgument
	for _, name := range args {
		arg, err := s.listPath(ctx, name, o.Recursive)
		if listed = append(listed, arg); err != nil {
			return nil, err
		}
	}
	for _, name := range o.Objects {
		arg, err := s.listStored(ctx, name, o.Recursive)
		if listed = append(listed, arg); err != nil {
			return nil, err
		}
	}
	all := slices.DeleteFunc(nameInputs(listed), func(in ingestInput) bool {
		return s.progress != nil && (isProgressFile(in, o.Resume) || isProgressFile(in, s.progress.journal.path))
	})
	if len(all) == 0 && s.choice.isNarrow() {
		return nil, s.choice.errNoFile()
	}
	s.choice.report(s.note)

	if o.Size != "" || o.Format != FormatAuto {
		return o.Shard.filter(all), nil
	}

	// The files of other shards are opened only if one of them may be the video of a companion.
	if o.Shard.Of > 0 && !slices.ContainsFunc(all, func(in ingestInput) bool { return objectdir.MayBeCompanion(in.path) }) {
		all = o.Shard.filter(all)
	}
	for i, in := range all {
		if in.leftOut == nil {
			all[i].kind = s.progress.kindOf(ctx, in)
		}
	}
	all = o.Shard.filter(s.withoutCompanions(all))
	if o.awaitsGroups() || slices.ContainsFunc(all, ingestInput.isVideo) {
		for i, in := range all {
			if in.kind == inputAnimation {
				all[i].kind = inputVideo
			}
		}
	}
	return all, nil
}

// listPath lists a file or a directory.
func (s *session) listPath(ctx context.Context, path string, recursive bool) (arg inputArgument, err error) {
	info, err := os.Stat(path)
	if path != "-" && err != nil {
		return arg, err
	}
	arg.directory, _ = filepath.Abs(path) // without it, equal names stay equal
	if path == "-" || !info.IsDir() {
		in := ingestInput{path: path, name: filepath.Base(path), isStream: path == "-" || !info.Mode().IsRegular()}
		if !in.isStream {
			in.stamp = stampOf(info)
		}
		return inputArgument{filepath.Dir(arg.directory), s.ifIncluded(in)}, nil
	}
	arg.inputs, err = s.appendDirectory(ctx, nil, ingestInput{path: path}, recursive, []fs.FileInfo{info})
	return arg, err
}

// ifIncluded returns a list of one input, or of none if --kind or --include leaves it out.
func (s *session) ifIncluded(in ingestInput) []ingestInput {
	if !s.choice.takes(in.name) {
		return nil
	}
	return []ingestInput{in}
}

// wouldSend reports whether a file is of the kind that the command sends.
func (s *session) wouldSend(ctx context.Context, in ingestInput) bool {
	return s.choice.selects(in.name) && !s.choice.hides(in.name) && (s.isData || kindOf(ctx, in) != inputOther)
}

var errHidden = errors.New("it is hidden, and is not sent: pass it as an argument")

func (s *session) subdirectoryError() error {
	content := "pictures and videos"
	if s.isData {
		content = "files"
	}
	return fmt.Errorf("it is a directory, whose %s are not sent: give --recursive, or pass it as an argument", content)
}

// skipsHidden reports whether an entry whose name begins with a dot is left out without an error.
// Any file can be data, so there it gets a note: folders often have hidden files of other programs.
func (s *session) skipsHidden(ctx context.Context, in ingestInput) bool {
	if !s.choice.selects(in.name) {
		return true
	}
	if s.isData {
		s.note("skipping %s: it is hidden", in.path)
		return true
	}
	return !isHiddenPicture(ctx, in)
}

// isHiddenPicture reports whether an entry whose name begins with a dot is worth an error.
func isHiddenPicture(ctx context.Context, in ingestInput) bool {
	name := filepath.Base(in.path)
	return !strings.HasPrefix(name, "._") && !ingest.IsPartial(name[1:]) && kindOf(ctx, in) != inputOther
}

// appendDirectory appends the files of a directory in natural order (2 before 10). parents has the
// directory and those above it, to which a link may lead back.
func (s *session) appendDirectory(ctx context.Context, all []ingestInput, dir ingestInput, recursive bool, parents []fs.FileInfo) ([]ingestInput, error) {
	opened, err := os.OpenRoot(dir.path)
	if err != nil {
		return all, err
	}
	defer opened.Close()

	names, err := namesIn(dir.path)
	if cap(all)-len(all) < len(names) {
		all = slices.Grow(all, max(len(all), len(names))) // append would copy a long list far more often
	}

	pathPrefix, namePrefix := prefixOf(dir.path), prefixOf(dir.name)
	for _, name := range names {
		if ctx.Err() != nil {
			return all, ctx.Err()
		}

		in := ingestInput{path: pathPrefix + name}
		in.name = in.path[len(pathPrefix)-len(namePrefix):]
		switch info, err := statIn(opened, name); {
		case s.choice.skips(name):
			continue
		case strings.HasPrefix(name, "."):
			if s.skipsHidden(ctx, in) {
				continue
			}
			in.leftOut = errHidden
		case (errors.Is(err, fs.ErrNotExist) || (err == nil && !info.IsDir())) && !s.choice.takes(in.name):
			continue
		case err != nil:
			in.leftOut = err
		case slices.ContainsFunc(parents, func(p fs.FileInfo) bool { return os.SameFile(p, info) }):
			s.note("skipping %s: it is a link to a directory that contains it", in.path)
			continue
		case info.IsDir() && recursive:
			if all, in.leftOut = s.appendDirectory(ctx, all, in, true, append(parents, info)); in.leftOut == nil {
				continue
			}
		case info.IsDir() && s.holdsInputs(ctx, in):
			in.leftOut = s.subdirectoryError()
		case info.IsDir() && (s.isData || s.choice.isNarrow()):
			continue
		case info.IsDir():
			s.note("skipping directory %s: it has no pictures or videos", in.path)
			continue
		case !info.Mode().IsRegular() || ingest.IsPartial(name):
			s.note("skipping %s: not a regular file, or still being written", in.path)
			continue
		default:
			in.stamp = stampOf(info)
		}
		all = append(all, in)
	}
	return all, err
}

// namesIn returns the names in a directory in natural order.
func namesIn(path string) ([]string, error) {
	dir, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer dir.Close()

	names, err := dir.Readdirnames(0)
	slices.SortFunc(names, ingest.CompareNames)
	return names, err
}

// statIn is like os.Stat for an entry of an open directory, and saves resolving the directory's path.
func statIn(dir *os.Root, name string) (fs.FileInfo, error) {
	info, err := dir.Lstat(name)
	if err != nil || info.Mode()&fs.ModeSymlink != 0 { // a link may lead out of the directory
		return os.Stat(filepath.Join(dir.Name(), name))
	}
	return info, nil
}

// prefixOf returns what filepath.Join puts before a name in a directory.
func prefixOf(dir string) string { return strings.TrimSuffix(filepath.Join(dir, "x"), "x") }

// holdsInputs reports whether a directory has a file to send at any depth, or may have.
func (s *session) holdsInputs(ctx context.Context, dir ingestInput) bool {
	return nil != fs.WalkDir(os.DirFS(dir.path), ".", func(path string, entry fs.DirEntry, err error) error {
		in := ingestInput{path: filepath.Join(dir.path, path), name: filepath.Join(dir.name, path)}
		if err == nil && !entry.IsDir() && s.wouldSend(ctx, in) {
			return fs.ErrExist
		}
		return err
	})
}

// withoutCompanions leaves out the files that belong to a video among the inputs.
func (s *session) withoutCompanions(all []ingestInput) []ingestInput {
	videos := objectdir.Videos{}
	for _, in := range all {
		if in.isVideo() {
			videos.Add(filepath.ToSlash(in.path))
		}
	}
	return slices.DeleteFunc(all, func(in ingestInput) bool {
		owner := videos.OwnerOf(filepath.ToSlash(in.path))
		if owner == "" || in.leftOut != nil {
			return false
		}
		s.note("skipping %s: it belongs to the video %s", in.path, filepath.Base(owner))
		return true
	})
}
