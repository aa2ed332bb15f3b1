package samedb

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestSpellingsOfOneAddressNameOneServer(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{"localhost:3306", "127.0.0.1:3306"}:        true,
		{"[::1]:3306", "LOCALHOST:3306"}:            true,
		{"db.example.:3306", "DB.example:03306"}:    true,
		{"[fd00:0::1]:3306", "[FD00::1]:3306"}:      true,
		{"[::ffff:10.0.0.1]:3306", "10.0.0.1:3306"}: true,
		{"127.0.0.2:3306", "127.0.0.1:3306"}:        false,
		{"db:3306", "db:33060"}:                     false,
	} {
		if got := Is(&wire.ExternalStorage{Address: pair[0]}, &wire.ExternalStorage{Address: pair[1]}); got != want {
			t.Errorf("%q: got %v, want %v", pair, got, want)
		}
	}
}
