package httpapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/raftstore/state"
)

// memoryOf returns the JSON of an in-memory instance with n members and no reachable
// Sentinel.
func memoryOf(id, cluster, config, metadata string, members int) string {
	member := func(i int, health string) string {
		role := "replica"
		if i == 0 {
			role = "master"
		}
		return fmt.Sprintf(`"node_id":"n1","role":"%s","health":"%s","host":"127.0.0.1","port":%d,"sentinel_port":1,
			"url":"redis://127.0.0.1:%[3]d/0","socket":"/run/f/%[4]s-redis-node-%[5]d.sock"`, role, health, 16379+i, cluster, i)
	}
	rows := make([]string, members)
	for i := range rows {
		rows[i] = fmt.Sprintf(`{"framedb_id":"%s-redis-node-%d",%s}`, cluster, i, member(i, "healthy"))
	}
	health := "unreachable" // what Sentinel says now is not known
	if id == "" {
		id, health = cluster, "healthy" // lists do not ask Sentinel
	}
	return fmt.Sprintf(`{"framedb_id":"%s","cluster_name":"%s","node_tag":"node-1","node_selector":{"framedb":"node-1"},"status":"ready",
		%s,"metadata":%s,"redis_config":%s,"instances":[%s]}`, id, cluster, member(0, health), metadata, config, strings.Join(rows, ","))
}

// onPort and listed build responses with the extra fields that /framedb clients expect.
func onPort(result string) string { return `{"success":true,"port":16379,"result":` + result + `}` }
func listed(list string) string   { return `{"success":true,"data":` + list + `,"result":` + list + `}` }

// warned adds the warning about the field "unknown" to a response.
func warned(response string) string {
	return `{"warnings":["the field \"unknown\" is unknown here, and has no effect"],` + response[1:]
}

func TestCompatRoutesManageInstances(t *testing.T) {
	a := newAPI(t)
	const config = `{"maxmemory":2147483648,"maxmemory-policy":"allkeys-lru","appendonly":"no","hz":"20"}`
	created := a.post("/framedb/instances", `{"framedb_id":"hot","node_id":"n1","metadata":{"a":[1]},"redis_config":{"maxmemory":"2gb","maxmemory-policy":"allkeys-lru","hz":20},"unknown":1}`)
	sameJSON(t, created.want(t, 200).body, warned(onPort(memoryOf("hot", "hot", config, `{"a":[1]}`, 1))))
	for _, id := range []string{"hot", "hot-redis-node-0"} {
		sameJSON(t, a.get("/framedb/instances/"+id).want(t, 200).body, onPort(memoryOf(id, "hot", config, `{"a":[1]}`, 1)))
		if r := decoded[wire.Resolved](t, a.get("/v1/instances/"+id).want(t, 200)); r.ID != "hot-redis-node-0" || r.URL != "redis://127.0.0.1:16379/0" {
			t.Errorf("resolved %+v", r)
		}
	}
	sameJSON(t, a.do("GET", "/framedb/instances", `{"framedb_id":"cold"}`).want(t, 200).body, listed(`[]`))
	if r := a.post("/framedb/instances", `{"framedb_id":"hot","node_id":"n1","node_selector":{}}`).want(t, 409); !strings.Contains(r.body, `"error":"`) {
		t.Errorf("a refusal: %s", r.body)
	}
	const later = `{"maxmemory":104857600,"maxmemory-policy":"allkeys-lru","appendonly":"yes","hz":"20","dynamic-hz":"no","timeout":"5"}`
	a.post("/framedb/instances/hot/config", `{"redis_config":{"maxmemory":"100mb","appendonly":"yes"}}`).want(t, 200)
	a.post("/framedb/instances/hot-redis-node-0/config", `{"config":{"dynamic-hz":false}}`).want(t, 200)
	flat := a.post("/framedb/instances/hot/config", `{"redis_config":["timeout 5"]}`)
	sameJSON(t, flat.want(t, 200).body, onPort(memoryOf("hot", "hot", later, `{"a":[1]}`, 1)))
	sameJSON(t, a.get("/framedb/instances").want(t, 200).body, listed(`[`+memoryOf("", "hot", later, `{"a":[1]}`, 1)+`]`))
	sameJSON(t, a.do("DELETE", "/framedb/instances/hot-redis-node-0", "").want(t, 200).body, success(`{"framedb_id":"hot-redis-node-0","state":"removed","moved":[],"unmapped":[]}`))
	sameJSON(t, a.get("/framedb/instances").want(t, 200).body, listed(`[]`))
}

func TestCompatRoutesFilterAndUpdateInstances(t *testing.T) {
	a := newAPI(t)
	a.post("/framedb/instances", `{"framedb_id":"hot","node_id":"n1","redis_config":["# tuned","","hz\t20"]}`).want(t, 200)
	a.post("/framedb/persistent-instances", `{"framedb_id":"disk","node_id":"n1"}`).want(t, 200)
	for filter, want := range map[string]int{
		`{}`: 1, `{"node_id":"n1"}`: 1, `{"node_id":"node-1"}`: 1, `{"node_id":"n2"}`: 0, `{"status":"ready"}`: 1, `{"status":"creating"}`: 0,
	} {
		for _, path := range []string{"/framedb/instances", "/framedb/persistent-instances"} {
			if got := decoded[map[string]any](t, a.do("GET", path, filter).want(t, 200))["data"].([]any); len(got) != want {
				t.Errorf("%s with %s lists %d, want %d", path, filter, len(got), want)
			}
		}
	}
	for _, c := range []struct{ body, hz, metadata string }{
		{`{"metadata":{"a":1}}`, "20", `{"a":1}`},
		{`{"metadata":{"b":2},"redis_config":["hz 30"]}`, "30", `{"b":2}`},
		{`{"metadata":null,"hz":40}`, "40", `{"b":2}`},
	} {
		config := `{"maxmemory":0,"maxmemory-policy":"noeviction","appendonly":"no","hz":"` + c.hz + `"}`
		sameJSON(t, a.post("/framedb/instances/hot/update", c.body).want(t, 200).body, onPort(memoryOf("hot", "hot", config, c.metadata, 1)))
	}
}

// Clusters created through other routes are listed too.
func TestFrameDBInstancesIncludeAllClusters(t *testing.T) {
	a := newAPI(t).populate()
	const config = `{"maxmemory":0,"maxmemory-policy":"noeviction","appendonly":"no"}`
	sameJSON(t, a.get("/framedb/instances").want(t, 200).body, listed(`[`+memoryOf("", "alpha", config, `{}`, 3)+`,`+memoryOf("", "beta", config, `{}`, 3)+`]`))
	a.do("DELETE", "/framedb/instances/alpha-redis-node-1", "").want(t, 409).refused(t, wire.CodeConflict, "framedb_id")
	a.store.applied = nil
	r := result[map[string]any](t, a.do("DELETE", "/framedb/instances/alpha?wait=0", ""))
	if r["state"] != "removing" || len(r["moved"].([]any)) != 1 {
		t.Errorf("%v", r)
	}
	r = result[map[string]any](t, a.post("/framedb/instances?wait=0", `{"framedb_id":"slow","node_id":"node-a"}`))
	if r["status"] != "creating" || r["url"] != "" || r["node_tag"] != "node-a" || r["instances"] == nil {
		t.Errorf("%v", r)
	}
	sameJSON(t, fmt.Sprint(a.get("/framedb/instances/slow-redis-node-0").want(t, 200).status), `200`)
	a.get("/v1/instances/slow").want(t, 503).refused(t, wire.CodeUnavailable, "")
}

func storageOf(id, tag, size, replication, params string) string {
	return fmt.Sprintf(`{"framedb_id":"%s","node_id":"n1","node_tag":"%s","node_selector":{"framedb":"%[2]s"},"storage_size":"%s","replication":%s,"db_params":%s,
		"url":"mysql://127.0.0.1:4000","status":"ready","engine":"mariadb","version":"10.11"}`, id, tag, size, replication, params)
}

func TestCompatRoutesManagePersistentInstances(t *testing.T) {
	a := newAPI(t)
	withPort := func(result string) string { return `{"success":true,"port":4000,"result":` + result + `}` }
	created := a.post("/framedb/persistent-instances", `{"framedb_id":"disk","node_selector":{"framedb":"node-1"},"storage_size":"20Gi","replication":1,"db_params":{"max_connections":7},"unknown":{}}`)
	sameJSON(t, created.want(t, 200).body, warned(withPort(storageOf("disk", "node-1", "20Gi", `{"pd":1,"tikv":1,"tidb":1}`, `{"tidb":{"max_connections":7}}`))))
	changed := a.post("/framedb/persistent-instances/disk/update", `{"storageSize":"30Gi","replication":{"tidb":2},"parameters":{"tikv":{"a":1}}}`)
	want := storageOf("disk", "node-1", "30Gi", `{"pd":1,"tikv":1,"tidb":2}`, `{"tikv":{"a":1},"tidb":{"max_connections":7}}`)
	sameJSON(t, changed.want(t, 200).body, withPort(want))
	sameJSON(t, a.get("/framedb/persistent-instances/disk").want(t, 200).body, withPort(want))
	sameJSON(t, a.get("/framedb/persistent-instances").want(t, 200).body, listed(`[`+want+`]`))
	sameJSON(t, a.do("DELETE", "/framedb/persistent-instances/disk", "").want(t, 200).body, success(`{"framedb_id":"disk","state":"removed"}`))
	sameJSON(t, a.get("/framedb/persistent-instances").want(t, 200).body, listed(`[]`))

	a.store.applied = nil
	slow := result[map[string]any](t, a.post("/framedb/persistent-instances?wait=0", `{"framedb_id":"slow","node_id":"n1"}`))
	if slow["status"] != "creating" || slow["engine"] != "" || slow["url"] != "" {
		t.Errorf("%v", slow)
	}
	if r := result[map[string]any](t, a.do("DELETE", "/framedb/persistent-instances/slow?wait=0", "")); r["state"] != "removing" {
		t.Errorf("%v", r)
	}
}

// On Kubernetes the URL is known before anything runs.
func TestInstanceURLIsKnownBeforeStartOnKubernetes(t *testing.T) {
	a := newAPI(t, func(cfg *httpapiConfig) { cfg.Driver = "kubernetes" })
	a.store.applied = nil
	r := result[map[string]any](t, a.post("/framedb/persistent-instances?wait=0", `{"framedb_id":"disk","node_id":"n1"}`))
	if r["url"] != "mysql://disk.framedb-storage.svc.cluster.local:4000" {
		t.Errorf("%v", r["url"])
	}
}

// Placement can be given in several fields.
func TestPlacementIsAcceptedInSeveralFields(t *testing.T) {
	a := newAPI(t)
	a.store.must(t, state.RegisterNode{Node: wire.Node{Name: "n2", Tags: []wire.NodeTag{"node-2", "node-1"}}})
	for i, c := range []struct{ place, tag string }{
		{`"node_id":"n1"`, "node-a"}, // node-1 leads to n2, too
		{`"node_id":"node-1"`, "node-1"},
		{`"node_id":"nobody","node_selector":"node-1"`, "node-1"},
		{`"node_selector":{"framedb":"node-a","disk":"ssd"}`, "node-a"},
		{`"node_tag":"node-a"`, "node-a"},
		{`"nodeTag":"node-a","node_id":"node-1"`, "node-a"},
	} {
		for _, path := range []string{"/framedb/instances", "/framedb/persistent-instances"} {
			r := result[map[string]any](t, a.post(path, fmt.Sprintf(`{"framedb_id":"f-%d-%d",%s}`, len(path), i, c.place)))
			if r["node_tag"] != c.tag {
				t.Errorf("%s: on %v, want %s", c.place, r["node_tag"], c.tag)
			}
		}
	}
}

func TestInvalidInstanceIsRefused(t *testing.T) {
	bad, missing, unknown, taken := wire.CodeInvalidArgument, wire.CodeMissingField, wire.CodeNotFound, wire.CodeAlreadyExists
	memory := func(more string) string { return `POST /framedb/instances {"framedb_id":"new",` + more + `}` }
	disk := func(more string) string {
		return `POST /framedb/persistent-instances {"framedb_id":"new",` + more + `}`
	}
	config := func(body string) string { return `POST /framedb/instances/alpha/config ` + body }
	update := func(body string) string { return `POST /framedb/persistent-instances/disk-1/update ` + body }
	newAPI(t).populate().expectRefusals(t, []refusal{
		{memory(`"metadata":{}`), missing, "node_id"},
		{disk(`"storage_size":"1Gi"`), missing, "node_selector"},
		{memory(`"node_id":"nobody"`), unknown, "node_id"},
		{memory(`"node_id":"n2"`), wire.CodeNoLiveNode, "node_id"},
		{memory(`"node_id":"node-2"`), wire.CodeNoLiveNode, "node_id"},
		{memory(`"node_selector":"nowhere"`), wire.CodeNoLiveNode, "node_selector"},
		{disk(`"node_selector":{"disk":"ssd"}`), bad, "node_selector"},
		{disk(`"node_selector":{"framedb":7}`), bad, "node_selector"},
		{disk(`"nodeTag":"nowhere"`), wire.CodeNoLiveNode, "nodeTag"},
		{disk(`"nodeTag":"../x"`), bad, "nodeTag"},
		{`POST /framedb/instances {"framedb_id":"alpha","node_id":"n1"}`, taken, "framedb_id"},
		{`POST /framedb/instances {"framedb_id":"disk-1","node_id":"n1"}`, taken, "framedb_id"},
		{`POST /framedb/persistent-instances {"framedb_id":"disk-1","node_id":"n1"}`, taken, "framedb_id"},
		{`POST /framedb/persistent-instances {"framedb_id":"alpha","node_id":"n1"}`, taken, "framedb_id"},
		{`POST /framedb/instances {"framedb_id":"` + strings.Repeat("a", 41) + `","node_id":"n1"}`, bad, "framedb_id"},
		{memory(`"node_id":"n1","metadata":{"a":"` + strings.Repeat("x", wire.MaxClusterMetadata) + `"}`), wire.CodeTooLarge, "metadata"},
		{memory(`"node_id":"n1","redis_config":{"requirepass":"x"}`), bad, "redis_config.requirepass"},
		{memory(`"node_id":"n1","redis_config":{"maxmemory":"1kb"}`), bad, "redis_config.maxmemory"},
		{memory(`"node_id":"n1","redis_config":{"maxmemory":"lots"}`), bad, "redis_config.maxmemory"},
		{memory(`"node_id":"n1","redis_config":{"maxmemory-policy":"lru"}`), bad, "redis_config.maxmemory-policy"},
		{memory(`"node_id":"n1","redis_config":{"hz":[20]}`), bad, "redis_config.hz"},
		{memory(`"node_id":"n1","redis_config":{"hz":null}`), bad, "redis_config.hz"},
		{config(`{}`), missing, "redis_config"},
		{config(`{"redis_config":{}}`), missing, "redis_config"},
		{config(`{"save":"60 1"}`), bad, "save"},
		{config(`{"config":{"hz":"fast"}}`), bad, "config.hz"},
		{config(`{"hz":20,"maxmemory":1}`), bad, "maxmemory"},
		{config(`{"redis_config":"hz 20"}`), bad, "redis_config"},
		{`GET /framedb/instances/nobody`, unknown, "framedb_id"},
		{`GET /framedb/instances/alpha-redis-node-3`, unknown, "framedb_id"},
		{`GET /framedb/instances/disk-1`, wire.CodeConflict, "framedb_id"},
		{`DELETE /framedb/instances/nobody`, unknown, "framedb_id"},
		{`POST /framedb/instances/nobody/config {"hz":20}`, unknown, "framedb_id"},
		{disk(`"node_id":"n1","storage_size":"lots"`), bad, "storage_size"},
		{disk(`"node_id":"n1","storageSize":"lots"`), bad, "storageSize"},
		{disk(`"node_id":"n1","replication":0`), bad, "replication"},
		{disk(`"node_id":"n1","replication":-1`), bad, "replication"},
		{disk(`"node_id":"n1","replication":101`), bad, "replication"},
		{disk(`"node_id":"n1","replication":{"pd":-1}`), bad, "replication"},
		{disk(`"node_id":"n1","replication":{"pd":"x"}`), bad, "replication"},
		{disk(`"node_id":"n1","replication":true`), bad, "replication"},
		{disk(`"node_id":"n1","db_params":{"tikv":7}`), bad, "db_params.tikv"},
		{disk(`"node_id":"n1","dbParams":"x"`), bad, "dbParams"},
		{disk(`"node_id":"n1","password":"two words"`), bad, "password"},
		{update(`{"storage_size":"x"}`), bad, "storage_size"},
		{update(`{"replication":0}`), bad, "replication"},
		{`POST /framedb/persistent-instances/nobody/update {}`, unknown, ""},
		{`GET /framedb/persistent-instances/nobody`, unknown, ""},
		{`GET /framedb/persistent-instances/alpha`, unknown, ""},
		{`DELETE /framedb/persistent-instances/nobody`, unknown, ""},
		{`DELETE /framedb/persistent-instances/disk-1?wait=x`, bad, "wait"},
	})
}
