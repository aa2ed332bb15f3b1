package copies

import (
	"context"
	"database/sql"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/go-sql-driver/mysql"

	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/objects"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/bodies"
	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/agenttest"
)

const (
	instance = "rows"
	// patience covers a cold start that waits a minute for its last member, on a busy machine.
	patience = 5 * time.Minute
	// largeEvery is the share of a bucket's puts that become files.
	largeEvery = 4
)

// site is a deployment with the instance, and a ledger of the puts that it has acknowledged.
type site struct {
	*agenttest.Deployment
	t        *testing.T
	password string
	// isBucket makes some objects large.
	isBucket bool
	// dial reaches members in a network of their own. It is nil on loopback.
	dial func(ctx context.Context, network, address string) (net.Conn, error)

	mu     sync.Mutex
	ledger map[objects.Key]string // guarded by mu
	puts   int                    // guarded by mu; counts the attempts
}

func newSite(t *testing.T, size int) *site {
	d := agenttest.NewDeployment(t, size, "FRAMEDB_NODE_TAG=site")
	return &site{Deployment: d, t: t, password: agenttest.Password, ledger: map[objects.Key]string{}}
}

// create starts the agents, and creates the instance.
func (s *site) create() {
	s.StartReady()
	s.Agents[0].Framedb("storage create "+instance+" --node-tag site --copies 3 --wait 5m", 0, "ready", "3/3")
}

// any returns an agent that runs.
func (s *site) any() *agenttest.Agent {
	return s.Agents[slices.IndexFunc(s.Agents, (*agenttest.Agent).Running)]
}

func (s *site) agent(node wire.NodeName) *agenttest.Agent {
	return s.Agents[slices.IndexFunc(s.Agents, func(a *agenttest.Agent) bool { return a.Name == node })]
}

// await returns the instance once it passes a check.
func (s *site) await(what string, passes func(p *wire.PersistentInstance) bool) (p wire.PersistentInstance) {
	s.t.Helper()
	api := s.any().Client()
	err := testkit.TryEvery(100*time.Millisecond, patience, func() (err error) {
		if p, err = api.PersistentInstance(s.t.Context(), instance); err == nil && !passes(&p) {
			err = fmt.Errorf("got %+v with the members %+v", p.Status, p.Members)
		}
		return err
	})
	if err != nil {
		s.t.Fatalf("want that %s: %v\n%s", what, err, s.serverLogs())
	}
	return p
}

// serverLogs returns the end of each member's log. It has the last start of a server that keeps ending.
func (s *site) serverLogs() string {
	const shown = 16 << 10

	var logs strings.Builder
	for _, a := range s.Agents {
		if text, err := os.ReadFile(filepath.Join(memberDir(a), "mariadbd.log")); err == nil {
			fmt.Fprintf(&logs, "the end of the log of the member on %s:\n%s\n", a.Name, text[max(0, len(text)-shown):])
		}
	}
	return logs.String()
}

func (s *site) awaitComplete(n int) wire.PersistentInstance {
	s.t.Helper()
	return s.await(fmt.Sprint(n, " copies are complete"), func(p *wire.PersistentInstance) bool { return p.Status.CompleteCopies == n })
}

// roles returns the agent of the active member, and those of the other two.
func (s *site) roles() (active *agenttest.Agent, standbys []*agenttest.Agent) {
	s.t.Helper()
	p := s.await("the active member has the address", func(p *wire.PersistentInstance) bool {
		return slices.ContainsFunc(p.Members, func(m wire.StorageMember) bool { return m.Active && "mysql://"+m.Address == p.Status.URL })
	})

	for _, m := range p.Members {
		if m.Active {
			active = s.agent(m.Node)
		} else {
			standbys = append(standbys, s.agent(m.Node))
		}
	}
	return active, standbys
}

// memberDir returns the directory of the member on an agent's node, or "".
func memberDir(a *agenttest.Agent) string {
	found, _ := filepath.Glob(filepath.Join(a.Dir, "storage", ".copies", "*", "storage", instance))
	return strings.Join(found, "")
}

func (s *site) open() *objects.Store {
	s.t.Helper()
	api, err := client.New(agenttest.Config(s.Agents...))
	agenttest.Must(s.t, err)
	s.t.Cleanup(func() { api.Close() })

	var store *objects.Store
	agenttest.Must(s.t, testkit.Try(patience, func() (err error) {
		store, err = api.Objects(s.t.Context(), instance)
		return err
	}))
	return store
}

// put stores a new object, and notes it in the ledger if that succeeds.
func (s *site) put(ctx context.Context, store *objects.Store) error {
	s.mu.Lock()
	s.puts++
	key, value := objects.Key(fmt.Sprint("key-", s.puts)), strings.Repeat(fmt.Sprint(s.puts, " "), 100)
	if s.isBucket && s.puts%largeEvery == 0 {
		value = strings.Repeat(value, bodies.MaxInline/len(value)+1)
	}
	s.mu.Unlock()

	if _, err := store.Put(ctx, key, strings.NewReader(value), objects.PutOptions{}); err != nil {
		return err
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.ledger[key] = value
	return nil
}

func (s *site) acknowledged() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.ledger)
}

const writerCount = 2

// write lets the writers put until stop is called. stop returns the errors of their puts.
func (s *site) write() (stop func() []error) {
	store := s.open()
	ctx, cancel := context.WithCancel(s.t.Context())

	var writers sync.WaitGroup
	failures := make([][]error, writerCount)
	for i := range failures {
		writers.Go(func() {
			pace := time.NewTicker(20 * time.Millisecond)
			defer pace.Stop()

			for range pace.C {
				attempt, done := context.WithTimeout(ctx, time.Minute)
				err := s.put(attempt, store)
				done()

				if ctx.Err() != nil {
					return
				}
				if err != nil {
					failures[i] = append(failures[i], err)
				}
			}
		})
	}

	stop = func() []error {
		cancel()
		writers.Wait()
		return slices.Concat(failures...)
	}
	s.t.Cleanup(func() { stop() })

	s.awaitPuts()
	return stop
}

// awaitPuts returns when the writers have had some more puts acknowledged.
func (s *site) awaitPuts() {
	s.t.Helper()
	want := s.acknowledged() + 10
	if testkit.Try(patience, testkit.Holds(func() bool { return s.acknowledged() >= want })) != nil {
		output, _ := s.any().Execute(s.t.Context(), "storage", "info", instance)
		s.t.Fatalf("got %d acknowledged puts, want %d:\n%s", s.acknowledged(), want, output)
	}
}

// checkMembers checks that each complete member has the same rows, with each acknowledged put among them.
// Nobody may write meanwhile.
func (s *site) checkMembers(complete int) {
	s.t.Helper()
	agenttest.Must(s.t, testkit.TryEvery(200*time.Millisecond, testkit.PollTimeout, func() error {
		var first map[objects.Key]string
		for _, m := range s.awaitComplete(complete).Members {
			if !m.Complete {
				continue
			}

			rows, err := s.ownRows(m.Address)
			if err != nil {
				return fmt.Errorf("%s: %w", m.Node, err)
			}
			for key, want := range s.ledger {
				if rows[key] != want && len(want) <= bodies.MaxInline {
					return fmt.Errorf("%s: got %.20q for the acknowledged %s, want %.20q", m.Node, rows[key], key, want)
				}
			}

			if first == nil {
				first = rows
			} else if !maps.Equal(rows, first) {
				return fmt.Errorf("%s: got %d rows, want the same as the %d of the first member", m.Node, len(rows), len(first))
			}
		}
		return nil
	}))
}

// connect opens a member's database. Without Galera, a session reads the rows of a standby too.
func (s *site) connect(address string, withGalera bool) *sql.DB {
	cfg := mysql.NewConfig()
	cfg.Net, cfg.Addr, cfg.User, cfg.Passwd, cfg.DBName = "tcp", address, wire.DefaultStorageUser, s.password, wire.DefaultDatabase
	cfg.Logger, cfg.DialFunc = &mysql.NopLogger{}, s.dial
	if !withGalera {
		cfg.Params = map[string]string{"wsrep_on": "OFF"}
	}

	connector, err := mysql.NewConnector(cfg)
	agenttest.Must(s.t, err)
	return sql.OpenDB(connector)
}

func (s *site) ownRows(address string) (map[objects.Key]string, error) {
	db := s.connect(address, false)
	defer db.Close()

	rows, err := db.QueryContext(s.t.Context(), "SELECT `key`, data FROM data_table")
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	own := map[objects.Key]string{}
	for rows.Next() {
		var key, value string
		if err := rows.Scan(&key, &value); err != nil {
			return nil, err
		}
		own[objects.Key(key)] = value
	}
	return own, rows.Err()
}
