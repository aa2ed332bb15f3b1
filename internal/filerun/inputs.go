package filerun

import (
	"cmp"
	"context"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/ingest"
	"github.com/framedb/framedb/client/ingest/images"
	"github.com/framedb/framedb/internal/video"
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
	path    string
	name    string       // for meta.file
	object  *objectInput // nil for a file
	kind    inputKind
	leftOut error // why it is not sent, although it has pictures
}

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
	// companionExtensions mark what cameras write beside a video: thumbnails, previews, subtitles,
	// sound and metadata.
	companionExtensions = ".aae .gpx .lrf .lrv .scr .srt .thm .vtt .wav .xml .xmp"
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
	all := slices.DeleteFunc(nameInputs(listed), func(in ingestInput) bool { return isProgressFile(in, o.Resume) })
	if o.Size != "" || o.Format != FormatAuto {
		return all, nil
	}
	for i, in := range all {
		if in.leftOut == nil {
			all[i].kind = kindOf(ctx, in)
		}
	}
	all = s.withoutCompanions(all)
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
		return inputArgument{filepath.Dir(arg.directory), []ingestInput{{path: path, name: filepath.Base(path)}}}, nil
	}
	arg.inputs, err = s.appendDirectory(ctx, nil, ingestInput{path: path}, recursive, []fs.FileInfo{info})
	return arg, err
}

var (
	errHidden       = errors.New("it is hidden, and is not sent: pass it as an argument")
	errSubdirectory = errors.New("it is a directory, whose pictures and videos are not sent: give --recursive, or pass it as an argument")
)

// isHiddenPicture reports whether an entry whose name begins with a dot is worth an error.
func isHiddenPicture(ctx context.Context, in ingestInput) bool {
	name := filepath.Base(in.path)
	return !strings.HasPrefix(name, "._") && !ingest.IsPartial(name[1:]) && kindOf(ctx, in) != inputOther
}

// appendDirectory appends the files of a directory in natural order (2 before 10). parents has the
// directory and those above it, to which a link may lead back.
func (s *session) appendDirectory(ctx context.Context, all []ingestInput, dir ingestInput, recursive bool, parents []fs.FileInfo) ([]ingestInput, error) {
	entries, err := os.ReadDir(dir.path)
	slices.SortFunc(entries, func(a, b os.DirEntry) int { return ingest.CompareNames(a.Name(), b.Name()) })
	for _, e := range entries {
		in := ingestInput{path: filepath.Join(dir.path, e.Name()), name: filepath.Join(dir.name, e.Name())}
		switch info, err := os.Stat(in.path); {
		case strings.HasPrefix(e.Name(), "."):
			if !isHiddenPicture(ctx, in) {
				continue
			}
			in.leftOut = errHidden
		case err != nil:
			in.leftOut = err
		case slices.ContainsFunc(parents, func(p fs.FileInfo) bool { return os.SameFile(p, info) }):
			s.note("skipping %s: it is a link to a directory that contains it", in.path)
			continue
		case info.IsDir() && recursive:
			if all, in.leftOut = s.appendDirectory(ctx, all, in, true, append(parents, info)); in.leftOut == nil {
				continue
			}
		case info.IsDir() && holdsPictures(ctx, in.path):
			in.leftOut = errSubdirectory
		case info.IsDir():
			s.note("skipping directory %s: it has no pictures or videos", in.path)
			continue
		case !info.Mode().IsRegular() || ingest.IsPartial(e.Name()):
			s.note("skipping %s: not a regular file, or still being written", in.path)
			continue
		}
		all = append(all, in)
	}
	return all, err
}

// holdsPictures reports whether a directory has a picture or a video at any depth, or may have.
func holdsPictures(ctx context.Context, dir string) bool {
	return nil != fs.WalkDir(os.DirFS(dir), ".", func(path string, _ fs.DirEntry, err error) error {
		if err == nil && kindOf(ctx, ingestInput{path: filepath.Join(dir, path)}) != inputOther {
			return fs.ErrExist
		}
		return err
	})
}

// withoutCompanions leaves out the files that belong to a video among the inputs.
func (s *session) withoutCompanions(all []ingestInput) []ingestInput {
	stem := func(path string) string { return strings.ToLower(strings.TrimSuffix(path, filepath.Ext(path))) }
	videos := map[string]string{} // by the stems that their companions may have
	for _, in := range all {
		if in.isVideo() && !hasExtension(in.path, companionExtensions) {
			own := stem(in.path)
			videos[own], videos[own+"m01"] = in.path, in.path // the latter is Sony's
			if dir, name := filepath.Split(own); strings.HasPrefix(name, "gh") || strings.HasPrefix(name, "gx") {
				videos[dir+"gl"+name[2:]] = in.path // a GoPro's preview
			}
		}
	}
	return slices.DeleteFunc(all, func(in ingestInput) bool {
		owner := cmp.Or(videos[stem(in.path)], videos[stem(stem(in.path))]) // as in a.en.srt
		if owner == "" || in.leftOut != nil || !hasExtension(in.path, companionExtensions) {
			return false
		}
		s.note("skipping %s: it belongs to the video %s", in.path, filepath.Base(owner))
		return true
	})
}
