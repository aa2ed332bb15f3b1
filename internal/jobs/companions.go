package jobs

import (
	"context"
	"maps"
	"path"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/objectdir"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// companionFinder returns a function that reports whether an input of a job on frames belongs to a video among its
// inputs, as a preview or subtitles do. framedb ingest leaves out the same files. The function takes the inputs in the
// order of their keys, and lists a folder once more if that has such an extension.
func (s selection) companionFinder(ctx context.Context) func(input *bodies.Entry) (bool, error) {
	byFolder := map[string]objectdir.Videos{} // only the latest input's folder, and those above it

	return func(input *bodies.Entry) (isCompanion bool, err error) {
		key := string(input.Key)
		if s.definition.Frames == nil || !objectdir.MayBeCompanion(key) {
			return false, nil
		}

		folder, _ := path.Split(key)
		maps.DeleteFunc(byFolder, func(other string, _ objectdir.Videos) bool { return !strings.HasPrefix(folder, other) })
		if byFolder[folder] == nil {
			byFolder[folder], err = s.videosIn(ctx, folder)
		}
		return byFolder[folder].OwnerOf(key) != "", err
	}
}

// videosIn returns the selected videos of a folder, without those below it.
func (s selection) videosIn(ctx context.Context, folder string) (objectdir.Videos, error) {
	below := func(key string) string {
		if name, _, isBelow := strings.Cut(key[len(folder):], "/"); isBelow {
			return folder + name + "/"
		}
		return ""
	}

	videos := objectdir.Videos{}
	for entry, err := range s.bucket.objects(ctx, folder, "", below) {
		if err != nil {
			return nil, err
		}
		if objectdir.KindOf(string(entry.Key)) == wire.KindVideo && s.selects(entry) {
			videos.Add(string(entry.Key))
		}
	}
	return videos, nil
}
