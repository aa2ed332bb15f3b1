//go:build e2e && slow

package e2e

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
)

const (
	copiesID       = "rows"
	copiesPassword = "a-password-of-the-lab"
)

// copiesLedger counts the puts into a bucket with three copies. The key of each is its number. Some have a file too.
type copiesLedger struct {
	db           *client.Client
	puts, files  int
	acknowledged []objects.Key
}

func (l *copiesLedger) awaitComplete(t *testing.T, nodes ...labNode) (p wire.PersistentInstance) {
	t.Helper()
	eventually(t, 5*time.Minute, fmt.Sprint("the complete members are ", nodes), func() (err error) {
		if p, err = l.db.PersistentInstance(t.Context(), copiesID); err != nil {
			return err
		}

		var got []string
		for _, m := range p.Members {
			if m.Complete {
				got = append(got, string(m.Node))
			}
		}
		if slices.Sort(got); !slices.Equal(got, namesOf(nodes)) || p.Status.Phase != wire.PhaseReady {
			return fmt.Errorf("got %+v with the members %+v", p.Status, p.Members)
		}
		return nil
	})
	return p
}

// writeDuring puts objects while f runs, and returns the failures.
func (l *copiesLedger) writeDuring(t *testing.T, f func()) (failures []error) {
	store, err := l.db.Objects(t.Context(), copiesID)
	if err != nil {
		t.Fatal(err)
	}

	ctx, stop := context.WithCancel(t.Context())
	done := make(chan struct{})
	put := func() {
		l.puts++
		key := objects.Key(fmt.Sprint(l.puts))
		_, err := store.Put(ctx, key, strings.NewReader(string(key)), objects.PutOptions{})
		if err == nil && l.puts%10 == 1 {
			if _, err = store.Put(ctx, "files/"+key, strings.NewReader(strings.Repeat("x", 200_000)), objects.PutOptions{}); err == nil {
				l.files++
			}
		}

		if err == nil {
			l.acknowledged = append(l.acknowledged, key)
		} else if ctx.Err() == nil {
			failures = append(failures, err)
		}
	}

	put()
	go func() {
		defer close(done)
		for pace := time.Tick(50 * time.Millisecond); ctx.Err() == nil; <-pace {
			put()
		}
	}()

	defer func() {
		stop()
		<-done
	}()
	f()
	return
}

// checkOwnRows checks that each member has the same keys, with all acknowledged ones among them.
func (l *copiesLedger) checkOwnRows(t *testing.T, nodes ...labNode) {
	t.Helper()
	members := l.awaitComplete(t, nodes...).Members
	eventually(t, 2*time.Minute, "each member has each put", func() error {
		var first map[objects.Key]bool
		for _, m := range members {
			keys, err := ownKeys(t.Context(), m.Address)
			if err != nil {
				return err
			}
			if i := slices.IndexFunc(l.acknowledged, func(key objects.Key) bool { return !keys[key] }); i >= 0 {
				return fmt.Errorf("%s lacks the key %s", m.Node, l.acknowledged[i])
			}
			if first != nil && !maps.Equal(keys, first) {
				return fmt.Errorf("%s has other keys than the first member", m.Node)
			}
			first = keys
		}
		return nil
	})

	reports, err := l.db.CheckBucket(t.Context(), copiesID, nil)
	for _, report := range reports {
		if report.Replaced > 0 || report.Objects < int64(len(l.acknowledged)+l.files) {
			t.Errorf("got %+v, want each of %d files on that member", report, l.files)
		}
	}
	if err != nil || len(reports) != len(nodes) {
		t.Errorf("got %d reports and %v, want a check of each member", len(reports), err)
	}
	t.Logf("each member has the %d acknowledged rows, and %d files", len(l.acknowledged), l.files)
}

// ownKeys reads a member's own rows. A session without Galera may do that on a standby too.
func ownKeys(ctx context.Context, address string) (map[objects.Key]bool, error) {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd, cfg.DBName = "tcp", address, wire.DefaultStorageUser, copiesPassword, wire.DefaultDatabase
	cfg.Params, cfg.Timeout = map[string]string{"wsrep_on": "OFF"}, 5*time.Second
	connector, err := mysql.NewConnector(cfg)
	if err != nil {
		return nil, err
	}
	db := sql.OpenDB(connector)
	defer db.Close()

	rows, err := db.QueryContext(ctx, "SELECT `key` FROM data_table WHERE data = `key`")
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	keys := map[objects.Key]bool{}
	for rows.Next() {
		var key objects.Key
		if err := rows.Scan(&key); err != nil {
			return nil, err
		}
		keys[key] = true
	}
	return keys, rows.Err()
}

func TestCopiesSurviveARolloutAPowerCutAndADeletedNode(t *testing.T) {
	nodes := []labNode{1, 2, 3}
	createAgentsNamespace(t)
	must(t, "label", "nodes", "--all", "--overwrite", "framedb=site")
	installAgents(t, "--set", "env.FRAMEDB_FORGET_DELETED_AFTER=20s")
	awaitDeployment(t, nodes...)

	l := &copiesLedger{db: connectToAgents(t)}
	defer l.db.Close()
	wantNoFailure := func(t *testing.T, failures []error) {
		if len(failures) > 0 {
			t.Errorf("got %d failed puts, want none; the first: %v", len(failures), failures[0])
		}
	}

	runSteps(t, step{"Create", func(t *testing.T) {
		inPod(t, "node1", "bucket create "+copiesID+" --node-tag site --copies 3 --wait 5m --password-file -", []byte(copiesPassword))
		l.awaitComplete(t, nodes...)
		awaitMarks(t, "framedb=site", "node1 true true node2 true true node3 true true")
		inPod(t, "node2", "status --check", nil)
	}}, step{"Rollout", func(t *testing.T) {
		wantNoFailure(t, l.writeDuring(t, func() {
			must(t, "-n", namespace, "rollout", "restart", "daemonset/framedb-agent")
			must(t, "-n", namespace, "rollout", "status", "daemonset/framedb-agent", "--timeout=10m")
		}))
		if p, err := l.db.PersistentInstance(t.Context(), copiesID); err != nil || p.Status.CompleteCopies != len(nodes) {
			t.Errorf("got %+v and %v, want that the rollout has waited for the last member", p.Members, err)
		}
		l.checkOwnRows(t, nodes...)
	}}, step{"PowerCut", func(t *testing.T) {
		l.writeDuring(t, func() { onNodes(t, "kill", nodes) })
		onNodes(t, "start", nodes)
		awaitDeployment(t, nodes...)
		l.checkOwnRows(t, nodes...)
	}}, step{"DeletedNode", func(t *testing.T) {
		addNodes(t, "framedb=site", 4)
		awaitDeployment(t, 1, 2, 3, 4)

		members := l.awaitComplete(t, nodes...).Members
		active := members[slices.IndexFunc(members, func(m wire.StorageMember) bool { return m.Active })].Node
		lost := nodes[slices.Index(namesOf(nodes), string(active))]
		nodes = append(slices.DeleteFunc(nodes, func(n labNode) bool { return n == lost }), 4)

		failures := l.writeDuring(t, func() {
			onNodes(t, "remove", []labNode{lost})
			l.awaitComplete(t, nodes...)
		})

		// The writer's own agent may have died, with the answer to one put.
		if len(failures) > 0 && errors.Is(failures[0], wire.ErrOutcomeUnknown) {
			failures = failures[1:]
		}
		wantNoFailure(t, failures)
		l.checkOwnRows(t, nodes...)
	}}, step{"Remove", func(t *testing.T) {
		inPod(t, nodes[0].String(), "bucket remove "+copiesID+" --yes --wait 3m", nil)
		awaitMarks(t, "framedb=site", strings.Join(namesOf(nodes), " "))
	}})
}
