// Package uncached reads files without the page cache, for checks that must see what a disk holds.
package uncached
