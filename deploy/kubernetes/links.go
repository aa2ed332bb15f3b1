package kubernetes

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/client-go/tools/cache"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy/sockets"
)

// linkInterval is the interval of periodic checks, which repair links that were removed or
// could not be created.
const linkInterval = 15 * time.Second

// links maintains this node's socket directory. It links each tag to the local pod that is
// labelled with it, and removes the sockets of deleted pods.
type links struct {
	dir     string
	log     *slog.Logger
	pods    cache.SharedIndexInformer // watches the pods on this node
	changed chan struct{}             // signals that the pods changed; capacity 1
}

func newLinks(cfg *Config) *links {
	pods := newInformer(cfg.Client, cfg.Client.Pods(cfg.Namespace), new(corev1.Pod), metav1.ListOptions{
		LabelSelector: ownerLabel + "=" + manager,
		FieldSelector: fields.OneTermEqualSelector("spec.nodeName", string(cfg.Node)).String(),
	}, slim, cfg.Logger)
	return &links{dir: cfg.SocketDir, log: cfg.Logger, pods: pods, changed: make(chan struct{}, 1)}
}

// run keeps the socket directory up to date until ctx ends.
func (l *links) run(ctx context.Context) error {
	if err := makeSocketDir(l.dir); err != nil {
		return wire.InField("socket_dir", err)
	}
	poke := func(any) {
		select {
		case l.changed <- struct{}{}:
		default:
		}
	}
	_, err := l.pods.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc: poke, DeleteFunc: poke, UpdateFunc: func(_, now any) { poke(now) },
	})
	if err != nil {
		return fmt.Errorf("watch the pods of this node: %w", err)
	}
	watching := make(chan struct{})
	go func() {
		defer close(watching)
		l.pods.Run(ctx.Done())
	}()
	defer func() { <-watching }()
	ticker := time.NewTicker(linkInterval)
	defer ticker.Stop()
	for {
		select {
		case <-l.changed:
		case <-ticker.C:
		case <-ctx.Done():
			return nil
		}
		if !l.pods.HasSynced() {
			continue
		}
		if err := l.align(); err != nil {
			l.log.Warn("could not update the socket directory, will retry", "dir", l.dir, "err", err)
		}
	}
}

// makeSocketDir creates a sticky, world-writable directory, because Redis runs as another
// user. Access to Redis is protected by the password.
func makeSocketDir(dir string) error {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return os.Chmod(dir, 0o777|os.ModeSticky)
}

// align creates the links that the pods' labels call for, and removes stale ones.
func (l *links) align() error {
	wanted, pods := l.wanted()
	var problems []error
	for tag, member := range wanted {
		problems = append(problems, sockets.Link(l.dir, tag, member))
	}
	existing, err := sockets.Links(l.dir)
	problems = append(problems, err)
	for tag, member := range existing {
		if _, isWanted := wanted[tag]; !isWanted && isMember(member) {
			problems = append(problems, sockets.Link(l.dir, tag, ""))
		}
	}
	return errors.Join(append(problems, l.alignClusters(), l.sweep(pods))...)
}

// alignClusters links the socket of each cluster whose master is on this node, and
// removes the links of other clusters.
func (l *links) alignClusters() error {
	linked, err := sockets.LinkedClusters(l.dir)
	masters := map[wire.ClusterName]wire.FrameDBID{}
	for _, cluster := range linked {
		masters[cluster] = ""
	}
	for _, obj := range l.pods.GetStore().List() {
		if p, ok := obj.(*corev1.Pod); ok && p.Labels[masterLabel] == isMaster {
			if cluster, _, ok := wire.FrameDBID(p.Name).SplitMember(); ok {
				masters[cluster] = wire.FrameDBID(p.Name)
			}
		}
	}
	for cluster, master := range masters {
		err = errors.Join(err, sockets.LinkCluster(l.dir, cluster, master))
	}
	return err
}

// wanted returns the member that serves each tag, and the set of local pods. If several
// clusters serve a tag, the first by name wins.
func (l *links) wanted() (map[wire.NodeTag]wire.FrameDBID, map[wire.FrameDBID]bool) {
	wanted, pods := map[wire.NodeTag]wire.FrameDBID{}, map[wire.FrameDBID]bool{}
	for _, obj := range l.pods.GetStore().List() {
		p, ok := obj.(*corev1.Pod)
		if !ok {
			continue
		}
		member := wire.FrameDBID(p.Name)
		pods[member] = true
		if tag := wire.NodeTag(p.Labels[servesLabel]); tag != "" && isMember(member) {
			if now, taken := wanted[tag]; !taken || ordinalBefore(member, now) {
				wanted[tag] = member
			}
		}
	}
	return wanted, pods
}

func isMember(id wire.FrameDBID) bool {
	_, _, ok := id.SplitMember()
	return ok
}

func ordinalBefore(a, b wire.FrameDBID) bool {
	ca, _, _ := a.SplitMember()
	cb, _, _ := b.SplitMember()
	return ca < cb
}

// sweep removes the sockets that killed members left on this node. It keeps sockets that
// still accept connections, because the watch may lag.
func (l *links) sweep(pods map[wire.FrameDBID]bool) error {
	entries, err := os.ReadDir(l.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, e := range entries {
		name, isSocket := strings.CutSuffix(e.Name(), ".sock")
		if id := wire.FrameDBID(name); !isSocket || e.Type()&fs.ModeSocket == 0 || !isMember(id) || pods[id] {
			continue
		}
		path := filepath.Join(l.dir, e.Name())
		if conn, err := net.Dial("unix", path); err == nil {
			conn.Close()
			continue
		}
		if err := sockets.Remove(path); err != nil {
			return err
		}
	}
	return nil
}
