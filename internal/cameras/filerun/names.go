package filerun

import (
	"path/filepath"
	"slices"
	"strings"
)

// inputArgument is what one argument of ingest stands for.
type inputArgument struct {
	directory string        // the whole path that the names of its inputs are relative to
	inputs    []ingestInput // in the order of sending
}

// nameInputs returns the inputs of all arguments. Arguments that would give the same name to
// different files get as much of their directories as tells them apart.
func nameInputs(args []inputArgument) (all []ingestInput) {
	if len(args) == 1 {
		return args[0].inputs
	}

	prefixes := make([]string, len(args))
	for grown := len(args) > 1; grown; {
		grown = false
		for i := range ambiguous(args, prefixes) {
			if rest := strings.TrimRight(strings.TrimSuffix(args[i].directory, prefixes[i]), "/"); rest != "" {
				prefixes[i], grown = filepath.Join(filepath.Base(rest), prefixes[i]), true
			}
		}
	}
	for i, arg := range args {
		for at := range arg.inputs {
			arg.inputs[at].name = filepath.Join(prefixes[i], arg.inputs[at].name)
		}
		all = append(all, arg.inputs...)
	}
	return all
}

// ambiguous returns the arguments that give one name to different files, with these prefixes.
func ambiguous(args []inputArgument, prefixes []string) map[int]bool {
	type use struct {
		argument int
		path     string
	}
	uses := map[string][]use{}
	for i, arg := range args {
		for _, in := range arg.inputs {
			name := filepath.Join(prefixes[i], in.name)
			uses[name] = append(uses[name], use{i, filepath.Join(arg.directory, in.name)})
		}
	}
	found := map[int]bool{}
	for _, all := range uses {
		if slices.ContainsFunc(all, func(u use) bool { return u.path != all[0].path }) {
			for _, u := range all {
				found[u.argument] = true
			}
		}
	}
	return found
}
