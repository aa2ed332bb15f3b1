package jobs

import (
	"context"

	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/jobwire"
	"github.com/framedb/framedb/internal/persistent/bodies"
)

// A bucket's expiry rules never judge the objects of a job by their own age. They delete them together
// with their input.

// derivations finds what the jobs of one bucket have stored for their inputs.
type derivations struct {
	bucket bucket
	names  []wire.JobName
	// saves has the jobs with saved answers, which cost a listing for each input.
	saves map[wire.JobName]bool
}

// FindDerivations looks up the jobs that a bucket has now.
func FindDerivations(ctx context.Context, catalogs bodies.Catalogs, id wire.FrameDBID) (bodies.Deriver, error) {
	reader := &Service{cfg: Config{Catalogs: catalogs}} // its buckets only list and find
	d := &derivations{bucket: reader.bucket(id), saves: map[wire.JobName]bool{}}

	var err error
	if d.names, err = d.bucket.jobNames(ctx); err != nil {
		return nil, err
	}

	for _, name := range d.names {
		isEmpty, err := d.bucket.isEmpty(ctx, jobwire.SavedFolder(name))
		if err != nil {
			return nil, err
		}
		d.saves[name] = !isEmpty
	}
	return d, nil
}

// AddDerived adds the results, failures and saved answers of each object, and those of later steps.
func (d *derivations) AddDerived(ctx context.Context, due []bodies.Due) error {
	inputs := make(map[objects.Key]*bodies.Due, len(due))
	for i := range due {
		inputs[due[i].Key] = &due[i]
	}

	for len(inputs) > 0 {
		ofNextStep := map[objects.Key]*bodies.Due{}
		for _, name := range d.names {
			if err := d.addOfJob(ctx, name, inputs, ofNextStep); err != nil {
				return err
			}
		}
		inputs = ofNextStep
	}
	return nil
}

// addOfJob adds one job's objects to the first inputs of their chains, and notes its results in ofNextStep.
func (d *derivations) addOfJob(ctx context.Context, name wire.JobName, inputs, ofNextStep map[objects.Key]*bodies.Due) error {
	resultOf := func(input objects.Key) objects.Key { return objects.Key(jobwire.ResultsFolder(name)) + input }

	var keys []objects.Key
	inputOf := map[objects.Key]objects.Key{}
	for input := range inputs {
		for _, key := range []objects.Key{resultOf(input), partialKey(name, input), failureKey(name, input)} {
			keys, inputOf[key] = append(keys, key), input
		}
	}

	found, err := d.bucket.findAll(ctx, keys)
	if err != nil {
		return err
	}
	for key, entry := range found {
		if input := inputOf[key]; jobwire.IsOwn(string(entry.Key), entry.User) {
			first := inputs[input]
			first.Derived = append(first.Derived, entry)
			ofNextStep[resultOf(input)] = first
		}
	}

	if !d.saves[name] {
		return nil
	}
	for input, first := range inputs {
		saved, err := d.bucket.savedOf(ctx, name, input)
		if err != nil {
			return err
		}
		for _, entry := range saved {
			if jobwire.IsOwn(string(entry.Key), entry.User) {
				first.Derived = append(first.Derived, *entry)
			}
		}
	}
	return nil
}
