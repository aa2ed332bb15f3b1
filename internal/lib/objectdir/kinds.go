package objectdir

import (
	"path"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Extension returns the extension of a path in lower case, with its dot, or "".
func Extension(name string) string { return strings.ToLower(path.Ext(name)) }

// KindOf returns the kind that a name's extension stands for, or "". docs/jobs/inputs.md lists the extensions.
func KindOf(name string) wire.FileKind {
	switch strings.TrimPrefix(Extension(name), ".") {
	case "avif", "bmp", "gif", "heic", "heif", "hif", "jfif", "jp2", "jpe", "jpeg", "jpg", "jxl",
		"pbm", "pgm", "png", "pnm", "ppm", "tif", "tiff", "webp":
		return wire.KindImage
	case "264", "265", "3g2", "3gp", "asf", "avi", "dav", "dv", "flv", "h264", "h265", "hevc", "ivf", "m2ts", "m2v", "m4v",
		"mjpeg", "mjpg", "mkv", "mov", "mp4", "mpeg", "mpg", "mts", "mxf", "ogv", "ts", "vob", "webm", "wmv", "y4m":
		return wire.KindVideo
	case "aac", "ac3", "aif", "aifc", "aiff", "amr", "au", "caf", "flac", "m4a", "m4b", "mka", "mp3", "oga", "ogg", "opus",
		"wav", "wma":
		return wire.KindAudio
	}

	if isTable(strings.ToLower(path.Base(name))) {
		return wire.KindTable
	}
	return ""
}

// isTable leaves out the files that describe a data set of Hugging Face, and those with which Excel locks a workbook.
func isTable(base string) bool {
	switch base {
	case "dataset_dict.json", "dataset_info.json", "dataset_infos.json", "state.json":
		return false
	}

	switch extension := path.Ext(base); extension {
	case ".arrow", ".feather", ".parquet", ".xlsx":
		return !strings.HasPrefix(base, "~$")
	case ".gz", ".xz", ".zst":
		base = strings.TrimSuffix(base, extension)
	}
	return slices.Contains([]string{".csv", ".json", ".jsonl", ".jsonlines", ".ndjson", ".tab", ".tsv"}, path.Ext(base))
}

// HasKind reports whether a kind selects a name.
func HasKind(name string, kind wire.FileKind) bool { return kind == "" || KindOf(name) == kind }

// Selects reports whether a job's selection takes the file with this path below the job's folder.
func Selects(s wire.JobSelection, name string) bool {
	return HasKind(name, s.Kind) && Patterns(s.Include).Match(name) && !Patterns(s.Exclude).Excludes(name)
}

// MaySelectBelow reports whether a selection may take a file in a folder, whose path has no slash at its end.
func MaySelectBelow(s wire.JobSelection, folder string) bool {
	mayMatch := func(pattern string) bool { return !strings.Contains(pattern, "/") || LeadsBelow(pattern, folder) }
	isIncluded := len(s.Include) == 0 || slices.ContainsFunc(s.Include, mayMatch)

	return isIncluded && !Patterns(s.Exclude).Excludes(folder)
}

// LeadsBelow reports whether a pattern begins with a match of a folder's path, and goes on below that.
func LeadsBelow(pattern, folder string) bool {
	parts := strings.Split(strings.Trim(pattern, "/"), "/")
	depth := strings.Count(folder, "/") + 1
	if len(parts) <= depth {
		return false
	}

	matches, _ := path.Match(strings.Join(parts[:depth], "/"), folder)
	return matches
}

// SystemNames returns the names of what a NAS, Windows and macOS put among a user's files: thumbnails,
// recycle bins, snapshots and the settings of folders.
func SystemNames() []string {
	return []string{
		"@eaDir", "#recycle", "#snapshot", "$RECYCLE.BIN", "System Volume Information", "__MACOSX", "Thumbs.db", "desktop.ini", "Icon\r",
	}
}

// IsSystemName reports whether one element of a path is among SystemNames. Windows varies their letter case.
func IsSystemName(base string) bool {
	return slices.ContainsFunc(SystemNames(), func(name string) bool { return strings.EqualFold(name, base) })
}

// HasSystemName reports whether any element of a path is among SystemNames.
func HasSystemName(name string) bool {
	for element := range strings.SplitSeq(name, "/") {
		if IsSystemName(element) {
			return true
		}
	}
	return false
}
