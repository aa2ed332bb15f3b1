package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

const oneMember = `"nodeTag": "node-1", "replicas": 1, "quorum": 1, "enableMetrics": false`

func TestCreateClusterHonorsBackup(t *testing.T) {
	a := newAPI(t).populate()
	a.post("/cluster/createCluster", `{"clusterName": "kept", "backup": true, `+oneMember+`}`).want(t, 200)
	a.post("/cluster/createClusters", `{"clusterPrefix": "kept", "startIndex": 1, "nClusters": 1, "backup": true, `+oneMember+`}`).want(t, 200)

	for _, name := range []string{"kept", "kept-1"} {
		if !decoded[wire.Cluster](t, a.get("/v1/clusters/"+name)).Backup {
			t.Errorf("got no backup for %s, want one", name)
		}
	}
}

func TestCompatRoutesRefuseTheFieldsOfV1(t *testing.T) {
	a := newAPI(t).populate()
	before := a.store.tables(t)
	unknown := `"a":0,"b":0,"c":0,"d":0,"e":0,"f":0,"g":0,"h":0,"i":0,"j":0,"k":0,` // more than an answer names

	for _, c := range []struct{ path, fields, field, value string }{
		{"/cluster/createCluster", unknown + `"clusterName":"new",` + oneMember, "tls", "true"},
		{"/cluster/createCluster", `"clusterName":"new",` + oneMember, "acrossNodes", "true"},
		{"/cluster/createClusters", `"clusterPrefix":"new","startIndex":1,"nClusters":1,` + oneMember, "max_memory", "1048576"},
		{"/replication/createReplication", `"clusterId":"alpha","replicas":5`, "quorum", "3"},
		{"/framedb/instances", `"framedb_id":"new","node_id":"n1"`, "replicas", "3"},
		{"/framedb/instances/alpha/config", `"redis_config":{"hz":20}`, "backup", "true"},
		{"/framedb/persistent-instances", `"framedb_id":"new","node_id":"n1"`, "external", `{"address":"db:1"}`},
		{"/framedb/persistent-instances/disk-1/update", `"storage_size":"20Gi"`, "backup", `{"schedule":"@daily"}`},
		{"/routing/createMapping", `"sourceId":"new","nodeTag":"node-1"`, "cluster", `"alpha"`},
	} {
		a.post(c.path, fmt.Sprintf(`{%s, %q: %s}`, c.fields, c.field, c.value)).refused(t, wire.CodeUnknownField, c.field)
	}
	if a.store.tables(t) != before {
		t.Error("got a change from a refused request, want none")
	}

	a.post("/cluster/createCluster", `{"clusterName": "new", "tls": null, `+oneMember+`}`).want(t, 200)
}

func TestCompatReplicationIsNeverOneCopy(t *testing.T) {
	a := newAPI(t).populate()
	for _, replication := range []string{"2", "3", `{"tikv":3}`} { // this server has no nodes for three copies
		a.post("/framedb/persistent-instances", `{"framedb_id":"new","node_id":"n1","replication":`+replication+`}`).
			refused(t, wire.CodeInvalidArgument, "replication")
		a.post("/framedb/persistent-instances/disk-1/update", `{"replication":`+replication+`}`).
			refused(t, wire.CodeInvalidArgument, "replication")
	}
}

func TestCompatChangesFailAfterTheirTimeout(t *testing.T) {
	a := newAPI(t).populate()
	a.store.applied = nil

	for path, body := range map[string]string{
		"/cluster/createCluster":                      `{"clusterName":"slow",` + oneMember + `}`,
		"/cluster/createClusters":                     `{"clusterPrefix":"slow","startIndex":1,"nClusters":2,` + oneMember + `}`,
		"/replication/createReplication":              `{"clusterId":"alpha","replicas":5}`,
		"/framedb/instances":                          `{"framedb_id":"memory","node_id":"n1"}`,
		"/framedb/persistent-instances":               `{"framedb_id":"disk","node_id":"n1"}`,
		"/framedb/persistent-instances/disk-1/update": `{"storage_size":"99Gi"}`,
	} {
		a.post(path+"?wait=1ms", body).refused(t, wire.CodeTimeout, "")
	}
	a.post("/cluster/createCluster?wait=0", `{"clusterName":"later",`+oneMember+`}`).want(t, 200)
}

func TestThreeMembersGoAcrossNodesByDefault(t *testing.T) {
	var members []wire.Member
	for i := range 4 {
		name := wire.NodeName(fmt.Sprint("server-", i))
		members = append(members, wire.Member{Name: name, Alive: true, Tags: []wire.NodeTag{"site"}, Ephemeral: i == 3})
	}
	a := newAPI(t, func(cfg *httpapiConfig) { cfg.Members = func() []wire.Member { return members } })
	a.store.applied = nil
	for _, m := range members {
		a.store.must(t, state.RegisterNode{Node: wire.Node{Name: m.Name, Address: "127.0.0.1:5000", Tags: m.Tags, Driver: "process"}})
	}

	a.post("/cluster/createCluster?wait=0", `{"clusterName":"across-seed","nodeTag":"site","replicas":3,"quorum":2,"enableMetrics":true}`).want(t, 200)
	for name, fields := range map[string]string{
		"across-v1": `"replicas":3,"quorum":2`,
		"declined":  `"replicas":3,"quorum":2,"across_nodes":false`,
		"two":       `"replicas":2,"quorum":1`,
		"unanimous": `"replicas":3,"quorum":3`,
		"four":      `"replicas":4,"quorum":3`,
		"pinned":    `"replicas":3,"quorum":2,"node":"server-0"`,
	} {
		a.post("/v1/clusters?wait=0", fmt.Sprintf(`{"name":%q,"node_tag":"site",%s}`, name, fields)).want(t, 201)
	}

	for _, c := range decoded[[]wire.Cluster](t, a.get("/v1/clusters")) {
		if want := strings.HasPrefix(string(c.Name), "across"); c.AcrossNodes != want || (c.DownAfter == 5000) != want {
			t.Errorf("%s: got across_nodes %v and down_after_ms %d, want across_nodes %v with its default", c.Name, c.AcrossNodes, c.DownAfter, want)
		}
	}
}
