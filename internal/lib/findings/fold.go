package findings

import (
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// ByKind groups the findings that differ only in names and numbers, in the order of their first
// ones. It goes by the text, because agents of any version and the actors' errors supply that.
func ByKind(list []wire.Finding, status *wire.Status) (kinds [][]wire.Finding) {
	type kind struct {
		grade        wire.Grade
		notice       bool
		check, words string
	}

	names := namesIn(list, status)
	places := map[kind]int{}
	for _, f := range list {
		k := kind{f.Grade, f.Notice, f.Check, fixedWords(f.What, names)}
		if _, known := places[k]; !known {
			places[k] = len(kinds)
			kinds = append(kinds, nil)
		}
		kinds[places[k]] = append(kinds[places[k]], f)
	}
	return kinds
}

// namesIn returns the names that findings may mention.
func namesIn(list []wire.Finding, status *wire.Status) map[string]bool {
	names := map[string]bool{}
	for _, f := range list {
		for _, name := range []string{string(f.Cluster), string(f.Storage), string(f.Node), string(f.Source), string(f.Group)} {
			names[name] = true
		}
	}

	for _, m := range status.Members {
		names[string(m.Name)] = true
	}
	for _, c := range status.Clusters {
		names[string(c.Name)], names[string(c.NodeTag)] = true, true
	}
	return names
}

// fixedWords returns a sentence without its names, paths, numbers, units of time and plural endings.
func fixedWords(sentence string, names map[string]bool) string {
	var fixed []string
	for word := range strings.FieldsSeq(sentence) {
		word = strings.Trim(word, "(),:;`")
		isUnit := slices.Contains([]string{"s", "min", "h", "days"}, word)

		if !names[word] && !isUnit && !strings.ContainsAny(word, `0123456789/"`) {
			fixed = append(fixed, strings.TrimSuffix(word, "s"))
		}
	}
	return strings.Join(fixed, " ")
}
