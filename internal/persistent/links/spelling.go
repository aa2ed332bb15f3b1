package links

import (
	"errors"
	"io/fs"
	"os"
	"strings"

	"golang.org/x/text/unicode/norm"
)

// checkSpelling returns errMissing unless a directory lists an existing name exactly so. Many file systems
// also find a file under other names, which the patterns of a link would not match.
func (d *directory) checkSpelling(dir *os.Root, name string) error {
	isPlain, hasOtherCase := isPlainName(name), d.findsOtherCase(dir, name)
	if isPlain && !hasOtherCase {
		return nil
	}

	opened, err := dir.Open(".")
	if err != nil {
		return err
	}
	defer opened.Close()

	if !hasOtherCase && comparesBytes(opened) {
		return nil
	}

	isListed, err := d.listings.has(opened, name, d.watch)
	if err == nil && !isListed {
		return errMissing
	}
	return err
}

// differOnlyInSpelling reports whether two paths are equal apart from case and the forms of Unicode.
func differOnlyInSpelling(a, b string) bool {
	return strings.EqualFold(norm.NFC.String(a), norm.NFC.String(b))
}

// isPlainName reports whether a name can differ only in case from the one that it finds. Any other may be
// another form of Unicode, a short name, a stream, a wildcard, or have an ending that Windows drops.
func isPlainName(name string) bool {
	isSpecial := func(r rune) bool { return r < ' ' || r >= '~' || strings.ContainsRune(`:\*?<>|"`, r) }
	return !strings.ContainsFunc(name, isSpecial) && strings.Trim(name, ". ") == name
}

// findsOtherCase reports whether a name may also exist with its ASCII letters in the other case. If it does
// not, the directory heeds case, and its other names need no such lookup.
func (d *directory) findsOtherCase(dir *os.Root, name string) bool {
	if dir == d.heedsCase {
		return false
	}

	other := []byte(name)
	for i, c := range other {
		if (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') {
			other[i] ^= 'a' - 'A'
		}
	}
	if string(other) == name {
		return false
	}

	if _, err := dir.Lstat(string(other)); !errors.Is(err, fs.ErrNotExist) {
		return true
	}
	d.heedsCase = dir
	return false
}
