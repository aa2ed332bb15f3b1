package mysqltest

import (
	"cmp"
	"database/sql"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/framedb/framedb/internal/test/testkit"
	"github.com/framedb/framedb/internal/test/testkit/proctest"
)

// debianGalera is the library of Debian's galera-4. FRAMEDB_TEST_GALERA names another.
const debianGalera = "/usr/lib/galera/libgalera_smm.so"

// transferScript stands in for a state transfer, whose scripts mariadb-server-core lacks. All nodes
// join with equal data, so a joiner needs only the donor's position.
const transferScript = `#!/bin/bash
position=$(dirname "$0")/position
while (($# > 0)); do
  case $1 in
    --role) role=$2 ;;
    --gtid) gtid=$2 ;;
  esac
  shift
done

if [ "$role" = donor ]; then
  echo "$gtid 0" >"$position"
  echo "done $gtid"
  exit
fi

echo "ready 127.0.0.1:1"
for _ in {1..600}; do
  [ -s "$position" ] && break
  sleep 0.1
done
cat "$position" && rm "$position"
`

// Galera is a cluster of MariaDB servers on loopback, with Galera's default timeouts. A node that
// has ended cannot join again.
type Galera struct {
	Nodes []*Server

	t testing.TB
}

// StartGalera starts a cluster with the empty database "framedb", and returns when all nodes are
// synced. Like those of Start, the servers accept every user.
func StartGalera(t testing.TB, size int) *Galera {
	t.Helper()
	library := cmp.Or(os.Getenv("FRAMEDB_TEST_GALERA"), debianGalera)
	if _, err := os.Stat(library); err != nil {
		t.Fatalf("Galera is missing: install galera-4, or set FRAMEDB_TEST_GALERA: %v", err)
	}

	scripts := proctest.TempDir(t)
	if err := proctest.WriteFile(filepath.Join(scripts, "wsrep_sst_equal"), []byte(transferScript), 0o700); err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "PATH="+scripts+":"+os.Getenv("PATH"))

	provider := "--wsrep-provider=" + library

	// A joiner must have the cluster's identity in its files, so all nodes begin as copies of this one.
	founder := startNode(t, "", env, proctest.Unreachable(t), provider, "--wsrep-cluster-address=gcomm://")
	g := &Galera{t: t}
	g.AwaitSynced(founder)
	founder.Exec("CREATE DATABASE framedb")
	founder.Stop()

	var members []string // the first node has none to join, and so starts the cluster again
	for range size {
		group := proctest.Unreachable(t)
		node := startNode(t, founder.dataDir(), env, group, provider, "--wsrep-cluster-address=gcomm://"+strings.Join(members, ","))
		g.Nodes, members = append(g.Nodes, node), append(members, group)
		g.AwaitSynced(g.Nodes...)
	}

	return g
}

// startNode starts a server that talks to the other nodes at the address group. Its data is a copy
// of the directory template, or empty.
func startNode(t testing.TB, template string, env []string, group string, args ...string) *Server {
	t.Helper()
	dir := proctest.TempDir(t)
	s := &Server{t: t, Socket: filepath.Join(dir, "s")}
	s.Host = "127.0.0.1"

	err := os.MkdirAll(filepath.Join(s.dataDir(), "mysql"), 0o700) // Galera keeps its state there
	if err == nil && template != "" {
		err = os.CopyFS(s.dataDir(), os.DirFS(template))
	}
	if err != nil {
		t.Fatal(err)
	}

	s.launch(dir, "mariadbd", append(args,
		"--skip-grant-tables", "--innodb-log-file-size=48M", "--aria-pagecache-buffer-size=1M",
		"--wsrep-on", "--binlog-format=ROW", "--innodb-autoinc-lock-mode=2", "--wsrep-node-address="+group,
		"--wsrep-sst-method=equal", "--wsrep-sst-receive-address="+proctest.Unreachable(t),
		fmt.Sprintf("--wsrep-provider-options=gcache.size=32M;gmcast.listen_addr=tcp://%s;ist.recv_addr=%s", group, proctest.Unreachable(t)),
	), env)

	return s
}

// Addresses returns the nodes' addresses as --external takes them.
func (g *Galera) Addresses() string {
	var all []string
	for _, node := range g.Nodes {
		all = append(all, node.Address())
	}
	return strings.Join(all, ",")
}

// NodeAt returns the node with this host:port.
func (g *Galera) NodeAt(address string) *Server {
	g.t.Helper()
	i := slices.IndexFunc(g.Nodes, func(node *Server) bool { return node.Address() == address })
	if i < 0 {
		g.t.Fatalf("got the address %q, want one of %s", address, g.Addresses())
	}
	return g.Nodes[i]
}

// AwaitSynced waits until these nodes are synced.
func (g *Galera) AwaitSynced(nodes ...*Server) {
	g.t.Helper()
	for _, node := range nodes {
		testkit.Until(g.t, "the Galera node is synced", func() error {
			state, err := node.Status("wsrep_local_state_comment")
			if state == "Synced" {
				return nil
			}
			return errors.Join(fmt.Errorf("it is %q", state), err)
		})
	}
}

// Status returns one of the server's global status variables.
func (s *Server) Status(name string) (value string, err error) {
	db, err := sql.Open("mysql", s.dsn("unix", s.Socket, ""))
	if err != nil {
		return "", err
	}
	defer db.Close()

	err = db.QueryRow("SHOW GLOBAL STATUS LIKE '"+name+"'").Scan(&name, &value)
	return value, err
}

// LoseDisk kills the server and deletes its data.
func (s *Server) LoseDisk() {
	s.t.Helper()
	s.Kill()
	if err := os.RemoveAll(s.dataDir()); err != nil {
		s.t.Fatal(err)
	}
}

func (s *Server) dataDir() string { return filepath.Join(filepath.Dir(s.Socket), "data") }
