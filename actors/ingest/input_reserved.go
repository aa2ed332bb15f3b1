package ingest

import (
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/persistent/recorded"
)

// checkKey refuses an invalid key, and one that a link, a recording or a job of the target uses.
func (d *dirFetcher) checkKey(ctx context.Context, key objects.Key) error {
	if err := key.Validate(); err != nil {
		return err
	}

	if d.LinkFolders != nil {
		for _, folder := range d.LinkFolders() {
			if strings.HasPrefix(string(key), folder) {
				return invalidField("key", "the folder %q is a link: put the file into another folder", folder)
			}
		}
	}
	if _, isSegment := recorded.SourceOf(key); isSegment {
		return invalidField("key", "the segments of recordings have such keys: put the file into another folder")
	}

	job, err := d.jobOwning(ctx, key)
	if job != "" {
		return invalidField("key", "the job %s keeps its results there: put the file into another folder", job)
	}
	return err
}

// jobOwning returns the job that has a key among its own, or "". A job is the object results/NAME.json,
// and its other keys begin with results/NAME/ or results/NAME. and a word.
func (d *dirFetcher) jobOwning(ctx context.Context, key objects.Key) (wire.JobName, error) {
	const root = "results/"
	rest, isBelow := strings.CutPrefix(string(key), root)
	end := strings.IndexAny(rest, "./")
	if !isBelow || end < 0 || wire.JobName(rest[:end]).Validate() != nil {
		return "", nil
	}

	name := rest[:end]
	text, _, err := d.Store.ReadAll(ctx, objects.Key(root+name+".json"), bodies.MaxInline)
	if errors.Is(err, wire.ErrNotFound) || errors.Is(err, wire.ErrTooLarge) {
		return "", nil
	}

	var definition struct{ Format string }
	if err != nil || json.Unmarshal(text, &definition) != nil || !strings.HasPrefix(definition.Format, "framedb-job-") {
		return "", err
	}
	return wire.JobName(name), nil
}
