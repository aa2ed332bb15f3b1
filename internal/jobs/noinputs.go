package jobs

import (
	"context"
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/dirbucket"
)

// directoryOf returns the path that a job's folder shows, if it is a job on a directory. Otherwise it returns "".
func directoryOf(member *wire.PersistentInstance, d *definition) string {
	if link := dirbucket.LinkOf(member); link != nil && link.Folder == d.Folder {
		return dirbucket.PathOf(link)
	}
	return ""
}

// errNoInputs explains a folder in which a listing has just found no input. It lists that again, for what it has instead.
func (s *Service) errNoInputs(id ID, d *definition, scope Scope, members []*wire.PersistentInstance, otherCase int64) error {
	if d.isOnRecordings() {
		return errNoSegments(id, d)
	}

	folder, noun, advice := string(id.Bucket)+"/"+d.Folder, "object", ": framedb object list shows the keys"
	emptyAdvice := "check the folder with framedb object list, or fill it with framedb object put"
	if directory := directoryOf(members[0], d); directory != "" && !scope.Narrow {
		folder, noun, advice, emptyAdvice = directory, "file", "", "check its path and its mount"
	}

	var text string
	parent, _, isChained := jobwire.SplitResult(d.Folder)
	chosen := d.JobSelection
	if isChained {
		chosen.Files = "" // they are the first step's choice
	}

	switch words := describeSelection(chosen); {
	case words != "" && otherCase > 0:
		text = fmt.Sprintf("no %s in %q %s, but %d would in another letter case%s", noun, folder, words, otherCase, advice)
	case words != "":
		text = fmt.Sprintf("no %s in %q %s%s", noun, folder, words, advice)
	case isChained:
		return wire.InField("folder", wire.Errorf(wire.CodeNotFound,
			"%q has no results of job %s: run that job first. With the option follow, this one waits for its results", folder, parent))
	default:
		text = fmt.Sprintf("%q has no %ss: %s", folder, noun, emptyAdvice)
	}

	return wire.InField("folder", wire.Errorf(wire.CodeNotFound,
		"%s. With the option follow, the job waits for %ss%s", text, noun, s.describeOthers(id, d, scope, members)))
}

// describeOthers returns the sentences that say what a folder without inputs has, or "".
func (s *Service) describeOthers(id ID, d *definition, scope Scope, members []*wire.PersistentInstance) string {
	ctx, cancel := context.WithTimeout(s.ctx, memberTimeout)
	defer cancel()

	var all surveys
	for _, member := range members {
		sel := selection{bucket: s.bucket(member.ID), definition: d, scope: scope, survey: newSurvey(id, d, directoryOf(member, d))}
		for range sel.inputs(ctx) {
			return "" // an error, or an input that has just arrived
		}

		sel.survey.ofLinks, _ = s.cfg.Links.LeftOut(ctx, member.ID, d.Folder+d.Files) // the error is right without them
		all = append(all, sel.survey)
	}

	var text strings.Builder
	if leftOut := all.leftOut(); leftOut != "" {
		text.WriteString(". Left out: " + leftOut)
	}
	for _, p := range all[0].unmatched.given {
		_, isOpen := all[0].unmatched.open[p]
		if isOpen && !p.isExclude {
			if meant := all.likelySpelling(p); meant != "" {
				fmt.Fprintf(&text, ". For %q, write %q", p.text, meant)
			}
		}
	}
	return text.String()
}
