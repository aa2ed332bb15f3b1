package findings

import (
	"fmt"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// AdoptCommand returns the command of a finding about a folder that belongs to no bucket.
func AdoptCommand(id wire.FrameDBID, node wire.NodeName, identity string) string {
	return fmt.Sprintf("framedb bucket adopt %s --node %s --identity %s", id, node, identity)
}

// OffersAdoption reports whether a finding is about a folder that could be adopted as the bucket id.
func OffersAdoption(f *wire.Finding, id wire.FrameDBID) bool {
	return strings.HasPrefix(f.Command, AdoptCommand(id, f.Node, ""))
}
