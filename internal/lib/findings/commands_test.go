package findings

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestExcludeCommandKeepsALinkOfASet(t *testing.T) {
	link := &wire.LinkStatus{Bucket: "site-n1"}
	link.LinkSpec = wire.LinkSpec{Folder: "photos/", Origin: "/data", Node: "n1", Exclude: []string{"private"}}

	for ofSet, want := range map[bool]string{
		true:  "framedb bucket link site/photos/ /data --exclude private --exclude PATTERN",
		false: "framedb bucket link site-n1/photos/ /data --node n1 --exclude private --exclude PATTERN",
	} {
		link.OfSet = ofSet
		if got := ExcludeCommand(link, "site"); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
