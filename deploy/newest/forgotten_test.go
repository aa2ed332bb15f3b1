package newest

import (
	"reflect"
	"slices"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
)

func TestForgottenMasterIsAnnounced(t *testing.T) {
	a, b := wire.Endpoint{Host: "a", Port: 1}, wire.Endpoint{Host: "b", Port: 1}
	former := []deploy.Claim{{Master: wire.Endpoint{Host: "former", Port: 1}, Epoch: 7}}

	for name, c := range map[string]struct {
		change func(*Cluster)
		want   Choice // zero for a wait
	}{
		"no claims":           {func(*Cluster) {}, Choice{Claim: deploy.Claim{Master: b}, Announce: true}},
		"a former address":    {func(c *Cluster) { c.Claims = former }, Choice{Claim: deploy.Claim{Master: b, Epoch: 8}, Announce: true}},
		"a Sentinel may know": {func(c *Cluster) { c.SentinelsStopped = false }, Choice{}},
		"two masters":         {func(c *Cluster) { c.Members[0].State, c.Members[0].ReportsMaster = Master, true }, Choice{}},
		"another is named":    {func(c *Cluster) { c.Claims = []deploy.Claim{{Master: a}} }, Choice{}},
	} {
		cluster := Cluster{SentinelsStopped: true, Members: []Member{
			{ID: "c-0", Addr: a, State: Stopped},
			{ID: "c-1", Addr: b, State: Master, ReportsMaster: true},
		}}
		c.change(&cluster)

		got := Choose(cluster)
		got.Wait = ""
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

func TestFollowedNeedsAgreementOnAMember(t *testing.T) {
	a, b := wire.Endpoint{Host: "a", Port: 1}, wire.Endpoint{Host: "b", Port: 1}

	for name, c := range map[string]struct {
		named []wire.Endpoint
		want  []deploy.Claim
	}{
		"agreement":    {[]wire.Endpoint{b, b}, []deploy.Claim{{Master: b}}},
		"disagreement": {[]wire.Endpoint{a, b}, nil},
		"a stranger":   {[]wire.Endpoint{{Host: "c", Port: 1}}, nil},
		"nothing runs": {nil, nil},
	} {
		if got := Followed(c.named, []wire.Endpoint{a, b}); !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}
