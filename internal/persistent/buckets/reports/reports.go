// Package reports bounds the lists in the reports of checks, rebuilds and warming.
package reports

// MaxNamed limits each list of a report.
const MaxNamed = 100

// AppendFirst appends an item unless the list is full.
func AppendFirst[T any](list []T, item T) []T {
	if len(list) == MaxNamed {
		return list
	}
	return append(list, item)
}
