package httpapi_test

import (
	"testing"

	"github.com/framedb/framedb/client/wire"
)

func TestPlacedIsChangedInARequestOfItsOwn(t *testing.T) {
	a := newAPI(t).populate()
	create := endpoint{method: "POST", path: "/v1/sources/new/mappings"}
	update := endpoint{method: "PATCH", path: "/v1/sources/cam-1/mappings/node-1"}
	const placed = `{"node_tag":"node-1","cluster":"beta","placed":true}`

	a.call(create, placed).want(t, 201)
	a.call(update, `{"placed":true}`).want(t, 200)
	a.call(update, `{"placed":true,"cluster":"beta"}`).refused(t, wire.CodeInvalidArgument, "placed")
}

func TestPlacementRoutesRefuseUnknownNames(t *testing.T) {
	a := newAPI(t).populate()
	a.get("/v1/balance?node_tag=nowhere").refused(t, wire.CodeNoCluster, "node_tag")
	a.get("/v1/nodes/nobody/drain").refused(t, wire.CodeNotFound, "")
}
