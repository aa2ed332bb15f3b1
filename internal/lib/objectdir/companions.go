package objectdir

import (
	"path"
	"slices"
	"strings"
)

// companionExtensions mark what cameras write beside a video: thumbnails, previews, subtitles, sound and metadata.
const companionExtensions = ".aae .gpx .lrf .lrv .scr .srt .thm .vtt .wav .xml .xmp"

// MayBeCompanion reports whether a name has an extension that cameras give to the files beside a video.
func MayBeCompanion(name string) bool {
	return slices.Contains(strings.Fields(companionExtensions), Extension(name))
}

// Videos finds the video to which a file belongs. Its keys are the stems that companions may have.
type Videos map[string]string

func stemOf(name string) string { return strings.ToLower(strings.TrimSuffix(name, path.Ext(name))) }

// Add makes the path of a video known.
func (v Videos) Add(name string) {
	if MayBeCompanion(name) {
		return
	}

	stem := stemOf(name)
	v[stem], v[stem+"m01"] = name, name // the latter is Sony's
	if dir, base := path.Split(stem); strings.HasPrefix(base, "gh") || strings.HasPrefix(base, "gx") {
		v[dir+"gl"+base[2:]] = name // a GoPro's preview
	}
}

// OwnerOf returns the video of which a file is a companion, or "".
func (v Videos) OwnerOf(name string) string {
	if !MayBeCompanion(name) {
		return ""
	}

	if owner := v[stemOf(name)]; owner != "" {
		return owner
	}
	return v[stemOf(stemOf(name))] // as in a.en.srt
}
