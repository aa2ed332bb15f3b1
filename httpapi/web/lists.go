package web

// RowsOf copies rows of the store into a list that is never null.
func RowsOf[T any](rows []*T) []T {
	list := make([]T, len(rows))
	for i, r := range rows {
		list[i] = *r
	}
	return list
}

// EmptyNotNull returns a list that is encoded as [] if it is empty.
func EmptyNotNull[T any](list []T) []T {
	if list == nil {
		return []T{}
	}
	return list
}

// DefaultPage is the default of ?limit=.
const DefaultPage = 1000
