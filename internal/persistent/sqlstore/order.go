package sqlstore

import (
	"cmp"
	"strings"
	"unicode/utf8"

	"github.com/framedb/framedb/client/objects"
)

// keyOrder is the sort order of data_table's keys. Valid object keys sort bytewise in all
// orders. Only other programs' rows can end with a space or contain a control character.
type keyOrder int

const (
	bytewise keyOrder = iota
	// padding extends the shorter key with spaces, as utf8mb4_bin does in MySQL and MariaDB.
	// "a " equals "a", and "a\t" sorts before it.
	padding
	// trimming cuts trailing spaces, as utf8mb4_bin does in TiDB. "a " equals "a", and "a\t"
	// sorts after it.
	trimming
)

// compare compares keys in data_table's order. Where spaces make two keys equal, the
// longer comes first: the row "a " precedes the object "a", which may be stored in parts.
func (o keyOrder) compare(a, b string) int {
	if o == trimming {
		return cmp.Or(strings.Compare(strings.TrimRight(a, " "), strings.TrimRight(b, " ")), cmp.Compare(len(b), len(a)))
	}
	n := min(len(a), len(b))
	c := strings.Compare(a[:n], b[:n])
	if o == bytewise || c != 0 || len(a) == len(b) {
		return strings.Compare(a, b)
	}
	longer, rest := 1, a[n:]
	if len(b) > n {
		longer, rest = -1, b[n:]
	}
	if rest = strings.TrimLeft(rest, " "); rest == "" || rest[0] < ' ' {
		return -longer
	}
	return longer
}

// lowerBound returns a lower bound for all keys with the prefix.
func (o keyOrder) lowerBound(prefix string) string {
	if o != padding {
		return prefix
	}
	return prefix + strings.Repeat("\x00", max(objects.MaxKey-utf8.RuneCountInString(prefix), 0))
}

// upperBound returns a bound that sorts after all keys with the prefix, or "" if there is none.
func upperBound(prefix string) string {
	prefix = strings.TrimRight(prefix, string(utf8.MaxRune))
	last, n := utf8.DecodeLastRuneInString(prefix)
	if n == 0 {
		return ""
	}
	for last++; !utf8.ValidRune(last); { // a surrogate
		last++
	}
	return prefix[:len(prefix)-n] + string(last)
}

// objectsAfter returns the bytewise comparison that selects the objects after key.
func (o keyOrder) objectsAfter(key string) (op, from string) {
	if o == bytewise {
		return ">", key
	}
	from = key
	if i := strings.IndexFunc(key, func(r rune) bool { return r < ' ' }); i >= 0 && o == padding {
		from = key[:i]
	}
	if from = strings.TrimRight(from, " "); from != key {
		return ">=", from
	}
	return ">", key
}

// padded reports whether row is key followed by spaces.
func padded(row, key string) bool {
	return len(row) > len(key) && strings.TrimRight(row, " ") == key
}
