package localsources

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/frames"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/groupstore"
	"github.com/framedb/framedb/internal/test/testkit"
)

func TestStagesOnTwoNodes(t *testing.T) {
	t.Parallel()
	p := newPair(t)
	for name, test := range map[string]func(*testing.T){
		"Chain": func(t *testing.T) { p.testChain(t, notLocal) }, "LocalChain": func(t *testing.T) { p.testChain(t, isLocal) },
		"Move": p.testStageMove, "Unmap": p.testStageUnmap, "Overwritten": p.testStageOverwritten, "Overdue": p.testStageOverdue,
		"Skip": p.testStageSkip, "Full": p.testStageOnFullCluster, "Renewed": p.testStageNamesAreRenewed,
	} {
		t.Run(name, func(t *testing.T) { t.Parallel(); test(t) })
	}
}

// origin is a camera without a group of its own.
func (n *node) origin(t *testing.T, cluster wire.ClusterName, metadata string) *camera {
	c := n.cameraOn(t, cluster, metadata, small)
	_, err := n.db.Client().RemoveGroup(t.Context(), wire.GroupName(c.source))
	must(t, err)
	return c
}

// stage returns the name of one of the camera's groups.
func (c *camera) stage(name string) wire.GroupName {
	return wire.GroupName(c.source) + "-" + wire.GroupName(name)
}

// behind returns the source to which one of the camera's stages forwards.
func (c *camera) behind(name string) wire.SourceID {
	return wire.Stage{Group: c.stage(name), Origin: c.source}.Source()
}

// join starts a consumer that reads the stage after, or the camera if that is empty.
func (c *camera) join(at *node, name, after string, in client.Consume) *client.Consumer {
	c.t.Helper()
	at.catchUp(c.t, c.home)
	if in.Sources, in.Group, in.KeepLast = []string{string(c.source)}, c.stage(name), 1000; after != "" {
		in.Sources = []string{string(c.stage(after)) + ".*"}
	}
	consumer, err := at.db.Consume(c.t.Context(), in)
	must(c.t, err)
	c.t.Cleanup(func() { consumer.Close() })
	return consumer
}

// take returns the consumer's next frame, which must be want, with no frame missed before it.
func (c *camera) take(consumer *client.Consumer, want *frame) *client.Frame {
	c.t.Helper()
	got, err := consumer.Take(patient(c.t), 1)
	must(c.t, err)
	if f := got[0]; !bytes.Equal(f.Data, want.data) || f.Origin != c.source || f.Dropped != 0 || f.Key != string(f.Source)+strings.TrimPrefix(want.key(), string(c.source)) {
		c.t.Fatalf("got %+v with %.40q, want %s", f.ConsumedFrame, f.Data, want.key())
	}
	return got[0]
}

// pass forwards the consumer's next frames, which must be the given ones.
func (c *camera) pass(consumer *client.Consumer, meta any, all ...*frame) {
	c.t.Helper()
	for _, want := range all {
		must(c.t, c.take(consumer, want).Forward(patient(c.t), meta))
	}
}

func (c *camera) countsOf(name string) (sum wire.GroupSource) {
	list, err := c.home.db.Client().Groups(c.t.Context(), "")
	must(c.t, err)
	for _, g := range list.Groups {
		for _, s := range g.Sources {
			if g.Name == c.stage(name) {
				sum.Acknowledged, sum.Forwarded, sum.Lost = sum.Acknowledged+s.Acknowledged, sum.Forwarded+s.Forwarded, sum.Lost+s.Lost
			}
		}
	}
	return sum
}

// awaitUnmapped waits until a source has no mapping.
func (c *camera) awaitUnmapped(source wire.SourceID) {
	c.t.Helper()
	testkit.Until(c.t, string(source)+" is unmapped", testkit.Holds(func() bool {
		_, err := c.home.db.Client().Source(c.t.Context(), source)
		return errors.Is(err, wire.ErrNotFound)
	}))
}

var forwarding = client.Consume{Forward: true}

// The second stage runs on another node, and the frames outlast their first name.
func (p pair) testChain(t *testing.T, metadata string) {
	c := p.home.origin(t, "home", metadata)
	first, second, last := c.join(p.home, "a", "", forwarding), c.join(p.other, "b", "a", forwarding), c.join(p.home, "c", "b", client.Consume{})
	var all []*frame
	for len(all) < 4 || metadata == isLocal && !all[len(all)-2].local {
		all = append(all, c.write(direct))
	}
	c.pass(first, map[string]int{"a": 1, "b": 1}, all...)
	kept := all[len(all)-2]
	testkit.Until(t, "the first name is gone", testkit.Holds(func() bool {
		return !c.inRedis(kept.name.Count()) && !c.inRedis(kept.key()) && !c.inRedis(frames.DescriptorKey(kept.name))
	}))
	reader, name := *c, wire.NewFrameKey(c.behind("a"), 0, 0, kept.name.Number)
	reader.source = name.Source()
	reader.wantByKey(p.other, name.Data(size), kept.data)
	if c.inRedis(name.Data(size)) == kept.local {
		t.Errorf("the pixels have changed their place; local: %t", kept.local)
	}
	c.pass(second, map[string]int{"b": 2}, all...)
	for _, want := range all {
		got := c.take(last, want)
		if !regexp.MustCompile(`^{"origin":"` + string(c.source) + `","a":1,"b":2,"origin_id":"` + string(c.source) + `-\d+"}$`).Match(got.Meta) {
			t.Errorf("the meta is %s", got.Meta)
		}
		must(t, got.Ack(t.Context()))
	}
	if got, n := c.countsOf("b"), int64(len(all)); got != (wire.GroupSource{Acknowledged: n, Forwarded: n}) {
		t.Errorf("the second stage counts %+v", got)
	}
	c.onMaster(func(rdb *redis.Client) error { // each history keeps its newest frame
		keys, err := rdb.Keys(t.Context(), "*[_.:]"+string(c.source)+`\?*`).Result()
		if keys = slices.DeleteFunc(keys, func(key string) bool { return strings.Contains(key, fmt.Sprint("__", len(all))) }); len(keys) > 0 {
			return fmt.Errorf("%q are left", keys)
		}
		return err
	})
}

func TestStagesHoldLocalPixelsOnce(t *testing.T) {
	t.Parallel()
	home := newNode(t, "home", nil)
	c := home.origin(t, "home", isLocal)
	first, second, last := c.join(home, "a", "", forwarding), c.join(home, "b", "a", forwarding), c.join(home, "c", "b", client.Consume{})
	c.writeLocal(direct)
	c.writeLocal(direct)
	c.pass(first, nil, c.waiting...)
	c.pass(second, nil, c.waiting...)
	home.awaitUse(t, "local_bytes", 2*small)
	for _, want := range c.waiting {
		before := home.metric(t, `reads_total{result="served"}`)
		must(t, c.take(last, want).Ack(t.Context()))
		if want.local && home.metric(t, `reads_total{result="served"}`) == before {
			t.Errorf("the last stage got a copy of %s", want.key())
		}
	}
	home.awaitUse(t, "local_bytes", small)

	// A stage that loses its agent while it holds a frame forwards that frame once.
	c.update(wire.UpdateMapping{Metadata: []byte(notLocal)})
	var held *client.Frame
	var f *frame
	for f == nil || f.local {
		f = c.write(direct)
		held = c.take(first, f)
	}
	home.Kill()
	home.start(t)
	must(t, held.Forward(patient(t), nil))
	next := c.write(direct)
	c.pass(first, nil, next)
	c.pass(second, nil, f, next)
}

// The first stage has a backlog when its parent moves, so it forwards on both clusters.
func (p pair) testStageMove(t *testing.T) {
	p.home.createCluster(t, "next", 1)
	c := p.home.origin(t, "home", notLocal)
	first, last := c.join(p.home, "a", "", forwarding), c.join(p.other, "b", "a", client.Consume{})
	before := []*frame{c.write(direct), c.write(direct)}
	if _, err := p.home.db.Client().UpdateMapping(t.Context(), c.behind("a"), "home", wire.UpdateMapping{Cluster: "next"}); !errors.Is(err, wire.ErrConflict) {
		t.Errorf("a stage's source moves alone: %v", err)
	}
	c.update(wire.UpdateMapping{Cluster: "next"})
	all := append(before, c.write(direct), c.write(direct))
	c.pass(first, nil, all...)
	for _, want := range all {
		c.take(last, want)
	}
}

func (p pair) testStageUnmap(t *testing.T) {
	c := p.home.origin(t, "home", notLocal)
	first, last := c.join(p.home, "a", "", forwarding), c.join(p.home, "b", "a", client.Consume{})
	all := []*frame{c.write(direct), c.write(direct)}
	_, err := p.home.db.Client().RemoveMapping(t.Context(), c.source, "home")
	must(t, err)
	c.pass(first, nil, all...)
	c.awaitUnmapped(c.behind("a"))
	for _, want := range all {
		c.take(last, want)
	}
}

func (p pair) testStageOverwritten(t *testing.T) {
	c := p.home.origin(t, "home", notLocal)
	first, last := c.join(p.home, "a", "", forwarding), c.join(p.home, "b", "a", client.Consume{})
	old := c.write(direct)
	held := c.take(first, old)
	newer := &frame{name: old.name, data: []byte("newer")}
	must(t, direct(c, newer))
	must(t, held.Forward(t.Context(), nil))
	got, err := first.Take(patient(t), 1)
	must(t, err)
	must(t, got[0].Forward(t.Context(), nil))
	c.take(last, newer)
	if got := c.countsOf("a"); got != (wire.GroupSource{Acknowledged: 1, Forwarded: 1, Lost: 1}) {
		t.Errorf("the stage counts %+v", got)
	}
}

func (p pair) testStageOverdue(t *testing.T) {
	c := p.home.origin(t, "home", notLocal)
	slow, last := c.join(p.home, "a", "", client.Consume{Forward: true, AckWithin: time.Second}), c.join(p.home, "b", "a", client.Consume{})
	f := c.write(direct)
	held := c.take(slow, f)
	other := c.join(p.other, "a", "", forwarding)
	c.pass(other, nil, f)
	must(t, held.Forward(patient(t), nil))
	must(t, slow.Close())
	next := c.write(direct)
	c.pass(other, nil, next)
	c.take(last, f)
	c.take(last, next)
}

func (p pair) testStageSkip(t *testing.T) {
	c := p.home.origin(t, "home", notLocal)
	_, err := p.home.db.Client().CreateMapping(t.Context(), c.behind("a"), wire.CreateMapping{NodeTag: "home", Cluster: "home"})
	must(t, err)
	if notes := c.join(p.home, "a", "", forwarding).Notes(); len(notes) != 1 || !strings.Contains(notes[0], "is taken") {
		t.Errorf("the notes are %q", notes)
	}
	testkit.Until(t, "a finding", func() error {
		out, _ := p.home.command(t, "status")
		if !strings.Contains(string(out), "the stage "+string(c.stage("a"))+" skips") {
			return errors.New(string(out))
		}
		return nil
	})
}

func (p pair) testStageOnFullCluster(t *testing.T) {
	p.home.createCluster(t, "full", 1)
	c := p.home.origin(t, "full", notLocal)
	first := c.join(p.home, "a", "", forwarding)
	held := c.take(first, c.write(direct))
	c.onMaster(func(rdb *redis.Client) error { return rdb.ConfigSet(t.Context(), "maxmemory", "1").Err() })
	must(t, held.Forward(patient(t), nil))
	if got := c.countsOf("a"); got.Forwarded != 1 {
		t.Errorf("the stage counts %+v", got)
	}
}

// A forwarded frame of a local source may wait for longer than the set of its names lasts.
func (p pair) testStageNamesAreRenewed(t *testing.T) {
	c := p.home.origin(t, "home", isLocal)
	first := c.join(p.home, "a", "", forwarding)
	f := c.writeLocal(direct)
	c.pass(first, nil, c.waiting...)
	found, err := c.cluster().Descriptors(t.Context(), f.name)
	must(t, err)
	names := groupstore.NamesPrefix + found[0].ID
	c.onMaster(func(rdb *redis.Client) error { return rdb.PExpire(t.Context(), names, groupstore.NamesTTL/4).Err() })
	c.onMaster(func(rdb *redis.Client) error {
		if left := rdb.PTTL(t.Context(), names).Val(); left < groupstore.NamesTTL/2 {
			return fmt.Errorf("the names expire in %v", left)
		}
		return nil
	})
}

func TestStageNeedsAWritersTokenForItsSources(t *testing.T) {
	t.Parallel()
	const padding = "-0123456789-0123456789-0123456789"
	tokens := filepath.Join(t.TempDir(), "tokens")
	must(t, os.WriteFile(tokens, []byte("a consumer consumer"+padding+" sources=*\nb writer reading"+padding+" sources=hall.*\n"+
		"c writer allowed"+padding+" sources=hall.*,d.hall.*\nd writer misled"+padding+" sources=hall.*,d.cam\n"), 0o600))
	must(t, os.WriteFile(tokens+".admin", []byte("ops admin admin"+padding), 0o600))
	home := newNode(t, "home", nil, "FRAMEDB_NARROW_TOKENS_FILE="+tokens, "FRAMEDB_API_TOKENS_FILE="+tokens+".admin")
	_, err := home.db.Client().CreateMapping(t.Context(), "hall.cam", wire.CreateMapping{NodeTag: "home", Metadata: []byte(notLocal)})
	must(t, err)
	nodes, err := home.db.Client().Nodes(t.Context())
	must(t, err)
	c := &camera{t: t, home: home, source: "hall.cam", length: small}
	for token, want := range map[string]string{"consumer": "role writer", "reading": `"d.cam"`, "misled": `"d.hall.cam"`, "allowed": "<nil>"} {
		file := filepath.Join(t.TempDir(), "token")
		must(t, os.WriteFile(file, []byte(token+padding), 0o600))
		api, err := client.New(client.Config{Addrs: []string{nodes[0].Address}, AddrsOnly: true, TokenFile: file})
		must(t, err)
		consumer, err := api.Consume(t.Context(), client.Consume{Sources: []string{"hall.cam"}, Group: "d", Forward: true})
		if err == nil {
			c.write(direct)
			got, taken := consumer.Take(patient(t), 1)
			must(t, taken)
			err = got[0].Forward(t.Context(), nil)
			must(t, errors.Join(got[0].Ack(t.Context()), consumer.Close()))
		}
		if api.Close(); !strings.Contains(fmt.Sprint(err), want) || err != nil && !errors.Is(err, wire.ErrForbidden) {
			t.Errorf("%s: got %v, want %s", token, err, want)
		}
	}
}
