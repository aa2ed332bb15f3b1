package jobs

import (
	"context"
	"regexp"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/jobwire"
	"github.com/framedb/framedb/internal/jobs/notes"
	"github.com/framedb/framedb/internal/storage/bodies"
)

var fingerprintPattern = regexp.MustCompile(`^([-\w]{1,40}:\w{1,64})?$`)

func checkFingerprint(fingerprint string) error {
	if !fingerprintPattern.MatchString(fingerprint) {
		return wire.InField("fingerprint", wire.Errorf(wire.CodeInvalidArgument, "%.120q is not allowed: give METHOD:HASH, or nothing", fingerprint))
	}
	return nil
}

// hasFunctionChanged is false for the fingerprints of two methods, which say nothing about each other.
func hasFunctionChanged(stored, brought string) bool {
	storedMethod, _, _ := strings.Cut(stored, ":")
	broughtMethod, _, _ := strings.Cut(brought, ":")
	return stored != brought && storedMethod == broughtMethod
}

// fingerprintAfter returns the fingerprint that a job has once a worker has brought one. The stored one stays
// as long as the version has results, so that each run with the changed function is warned.
func (b bucket) fingerprintAfter(ctx context.Context, d *definition, brought string) (string, error) {
	switch {
	case brought == "":
		return d.Fingerprint, nil
	case !hasFunctionChanged(d.Fingerprint, brought):
		return brought, nil
	}

	hasResults, err := b.hasResultsOf(ctx, d)
	if hasResults || err != nil {
		return d.Fingerprint, err
	}
	return brought, nil
}

// hasResultsOf looks at one page. If that has only results of other versions, later ones may be of this.
func (b bucket) hasResultsOf(ctx context.Context, d *definition) (bool, error) {
	page, err := b.list(ctx, jobwire.ResultsFolder(d.Name), "", pageSize)
	isOfVersion := func(result bodies.Entry) bool { return d.isOfVersion(&result) }
	return len(page) == pageSize || slices.ContainsFunc(page, isOfVersion), err
}

// compareFunctionLocked tells a worker once how many results are kept from before a change of its function.
// It waits for the counts of all buckets that answer.
func (c *coordinator) compareFunctionLocked(w *worker) {
	if w.fingerprint == "" || slices.ContainsFunc(c.scanners, func(sc *scanner) bool { return !sc.isCounted && sc.trouble == "" }) {
		return
	}

	var kept int64
	for _, sc := range c.scanners {
		if hasFunctionChanged(sc.fingerprint, w.fingerprint) {
			kept += sc.counted.Done
		}
	}

	w.fingerprint = ""
	if kept > 0 {
		w.conn.Send(notes.Note{Kind: notes.Changed, Kept: kept})
	}
}
