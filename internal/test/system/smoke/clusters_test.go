package smoke

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

// oldClient does what programs written for the first FrameDB do, with plain
// Redis calls.
type oldClient struct {
	t     *testing.T
	p     *agenttest.Agent
	redis *redis.Client
	entry map[string]any
}

// connect takes the entry of its own node, asks the Sentinel there for
// mymaster and connects to it with the shared password.
func connect(t *testing.T, p *agenttest.Agent, source, tag, password string) *oldClient {
	t.Helper()
	ctx := context.Background()
	mapping := p.Post("/routing/getMapping", `{"sourceId": "`+source+`"}`).(map[string]any)
	nodes := mapping["framedbNodes"].([]any)
	entry := nodes[0].(map[string]any)
	for _, n := range nodes {
		if n := n.(map[string]any); n["nodeTag"] == tag {
			entry = n
		}
	}
	s := redis.NewSentinelClient(&redis.Options{
		Addr:     net.JoinHostPort(entry["serviceIp"].(string), strconv.Itoa(int(entry["sentinelPort"].(float64)))),
		Password: password,
	})
	defer s.Close()
	master, err := s.GetMasterAddrByName(ctx, "mymaster").Result()
	if err != nil {
		t.Fatal(err)
	}
	c := &oldClient{t: t, p: p, entry: entry, redis: redis.NewClient(&redis.Options{Addr: net.JoinHostPort(master[0], master[1]), Password: password})}
	t.Cleanup(func() { c.redis.Close() })
	return c
}

func TestCompatProgramWorksUnchanged(t *testing.T) {
	t.Parallel()
	p := agenttest.Start(t)
	ctx := context.Background()
	p.Post("/cluster/createCluster", `{"clusterName": "c", "nodeTag": "node-1", "replicas": 2, "quorum": 1, "enableMetrics": false}`)
	p.Post("/routing/createMapping", `{"sourceId": "camera-001", "nodeTag": "node-1", "metadata": {"sizes": ["1x1", "2x2"], "ref_count": 2}}`)
	c := connect(t, p, "camera-001", "node-1", p.Password())
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	updates := c.redis.Subscribe(ctx, "camera-001__routing_updates")
	defer updates.Close()
	if _, err := updates.Receive(ctx); err != nil {
		t.Fatal(err)
	}

	const prefix = "camera-001?0?0"
	if err := c.redis.MSet(ctx, prefix+"__7__1x1", "small", prefix+"__7__2x2", "large", "ref__"+prefix+"__7", 2).Err(); err != nil {
		t.Fatal(err)
	}
	local := redis.NewClient(&redis.Options{Network: "unix", Addr: p.RedisSocket("node-1"), Password: p.Password()})
	defer local.Close()
	if got, err := local.MGet(ctx, prefix+"__7__1x1", prefix+"__7__2x2").Result(); err != nil || fmt.Sprint(got) != "[small large]" {
		t.Fatalf("through the node's socket: %v %v", got, err)
	}
	// One reader is new and decrements through the API, the other is old.
	status, answer := p.Call(http.MethodPost, "/v1/frames/camera-001/decr", `{"decrements": [{"key": "ref__`+prefix+`__7", "by": 1, "sizes": ["1x1", "2x2"]}]}`)
	if status != 200 || !strings.Contains(fmt.Sprint(answer), "remaining:1") {
		t.Fatalf("decr: %d %v", status, answer)
	}
	if n, err := c.redis.Decr(ctx, "ref__"+prefix+"__7").Result(); err != nil || n != 0 {
		t.Fatalf("DECR: %d %v", n, err)
	}
	c.redis.Unlink(ctx, "ref__"+prefix+"__7", prefix+"__7__1x1", prefix+"__7__2x2")
	if err := c.redis.Do(ctx, "FLUSHALL").Err(); err == nil {
		t.Error("FLUSHALL is allowed")
	}

	p.Post("/routing/updateMetadata", `{"sourceId": "camera-001", "nodeTag": "node-1", "metadata": {"ref_count": 3}}`)
	for { // the announcement of the initial mapping may arrive first
		msg, err := updates.ReceiveMessage(ctx)
		if err != nil {
			t.Fatal(err)
		}
		if msg.Payload == `{"command":"meta_update","payload":{"nodeTag":"node-1","metadata":{"ref_count":3}}}` {
			break
		}
		if !strings.HasPrefix(msg.Payload, `{"command":"add",`) {
			t.Fatalf("heard %v", msg)
		}
	}
}
