package jobs

import (
	"context"
	"errors"
	"slices"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/jobs/functions"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// metaFunction has the functions.Authors of a result or of saved answers.
const metaFunction = "job-function"

func authorsOf(entry *bodies.Entry) functions.Authors {
	return functions.ParseAuthors(entry.User[metaFunction])
}

// function returns what a job knows of an author. An unknown one is taken for the version's first.
func (d *definition) function(fingerprint string) functions.Function {
	if fingerprint == functions.Unknown {
		fingerprint = d.Fingerprint
	}

	f, _ := d.Functions.Find(fingerprint, d.Version)
	return f
}

// fingerprintAfter returns the fingerprint that a job has once a worker has brought one. The stored one stays
// as long as the version has answers, because it stands for those that name no function.
func (b bucket) fingerprintAfter(ctx context.Context, d *definition, brought string) (string, error) {
	switch {
	case brought == "":
		return d.Fingerprint, nil
	case !functions.HasChanged(d.Fingerprint, brought):
		return brought, nil
	}

	hasAnswers, err := b.mayHaveAnswers(ctx, d.Name, []string{d.Version}, pageSize)
	if hasAnswers || err != nil {
		return d.Fingerprint, err
	}
	return brought, nil
}

// mayHaveAnswers reports whether one of the versions has a result or a saved answer. It is also true if a folder
// has limit objects of other versions.
func (b bucket) mayHaveAnswers(ctx context.Context, name wire.JobName, versions []string, limit int) (bool, error) {
	for _, folder := range append(partsFolders(name), jobwire.ResultsFolder(name)) {
		seen := 0
		for entry, err := range b.objects(ctx, folder, "", nil) {
			if err != nil {
				return false, err
			}

			seen++
			isAnswer := slices.Contains(versions, entry.User[metaVersion]) && len(authorsOf(entry)) > 0
			if isAnswer || seen == limit {
				return true, nil
			}
		}
	}
	return false, nil
}

// recordFunction adds a function to the history in a job's definition.
func (b bucket) recordFunction(ctx context.Context, name wire.JobName, f functions.Function) error {
	for {
		stored, err := b.definition(ctx, name)
		if err != nil {
			return err
		}
		if _, isKnown := stored.Functions.Find(f.Fingerprint, f.Version); isKnown {
			return nil
		}

		stored.Functions = stored.Functions.With(f)
		if err := b.swapDefinition(ctx, stored.definition, stored.name); !errors.Is(err, wire.ErrPrecondition) {
			return err
		}
	}
}

// mixture collects the authors of the results that a reader gets.
type mixture struct {
	definition *definition
	authors    functions.Authors
	last       string // the metadata of the previous result, which is usually that of the next
}

func (m *mixture) add(result *bodies.Entry) {
	named := result.User[metaFunction]
	isRepeated := named == m.last && m.authors != nil

	if !isRepeated && m.definition.isOfVersion(result) {
		m.authors, m.last = m.authors.With(authorsOf(result)...), named
	}
}

// summary returns nil unless two authors differ.
func (m *mixture) summary() *jobwire.Mixture {
	var all, suspects []string
	isCertain := false

	for i, author := range m.authors {
		for _, other := range m.authors[:i] {
			a, b := m.definition.function(author), m.definition.function(other)
			if names, differ := functions.Compare(a, b); differ {
				all = functions.Union(all, names)
				suspects = functions.Union(suspects, []string{a.Fingerprint, b.Fingerprint})

				// The functions of two methods are compared by their code, which no parts can refute.
				isCertain = isCertain || len(names) > 0 || !functions.HasChanged(a.Fingerprint, b.Fingerprint)
			}
		}
	}

	switch {
	case isCertain:
		return &jobwire.Mixture{Differences: all}
	case len(suspects) > 0:
		return &jobwire.Mixture{Functions: suspects}
	}
	return nil
}
