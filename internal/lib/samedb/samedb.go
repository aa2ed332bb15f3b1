// Package samedb finds persistent instances that use one external database, and so have the same objects.
package samedb

import (
	"cmp"
	"net"
	"net/netip"
	"slices"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// Is reports whether both name one database. It knows a server only by its addresses, and resolves no name.
func Is(a, b *wire.ExternalStorage) bool {
	if a == nil || b == nil || cmp.Or(a.Database, wire.DefaultDatabase) != cmp.Or(b.Database, wire.DefaultDatabase) {
		return false
	}

	for _, address := range a.Addresses() {
		if slices.ContainsFunc(b.Addresses(), func(other string) bool { return canonical(address) == canonical(other) }) {
			return true
		}
	}
	return false
}

// canonical returns one spelling for all spellings of an address.
func canonical(address string) string {
	host, port, err := net.SplitHostPort(strings.ToLower(address))
	if err != nil {
		return strings.ToLower(address)
	}

	host = strings.TrimSuffix(host, ".")
	if ip, err := netip.ParseAddr(host); err == nil {
		host = ip.Unmap().String()
	}
	if host == "127.0.0.1" || host == "::1" {
		host = "localhost"
	}
	return net.JoinHostPort(host, strings.TrimLeft(port, "0"))
}

// ByDefault reports whether a request would begin to share the database of other without naming it.
// old is the instance's present database, or nil.
func ByDefault(old, requested, other *wire.ExternalStorage) bool {
	return Is(requested, other) && requested.Database == "" && !Is(old, other)
}

// Refusal returns the error for a request of which ByDefault is true.
func Refusal(other wire.FrameDBID) error {
	return wire.InField("external.database", wire.Errorf(wire.CodeConflict,
		"%q uses the default database on that server, so both would overwrite each other's objects: "+
			"name another database with --external-database, or name %q to share it", other, wire.DefaultDatabase))
}
