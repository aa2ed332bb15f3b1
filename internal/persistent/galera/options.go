package galera

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net"
	"os"
	"regexp"
	"strconv"
	"strings"

	"github.com/framedb/framedb/client/wire"
)

// GTID names a write: the history that it belongs to, and its number there.
type GTID struct {
	UUID  string
	Seqno int64
}

func (g GTID) String() string { return g.UUID + ":" + strconv.FormatInt(g.Seqno, 10) }

var recoveredLine = regexp.MustCompile(`WSREP: Recovered position: ([-0-9a-f]{36}):(-?\d+)`)

// RecoveredGTID finds the result in the output of mariadbd --wsrep-recover.
func RecoveredGTID(output string) (GTID, bool) {
	found := recoveredLine.FindStringSubmatch(output)
	if found == nil {
		return GTID{}, false
	}

	seqno, err := strconv.ParseInt(found[2], 10, 64)
	return GTID{UUID: found[1], Seqno: seqno}, err == nil
}

// Options describes one start of a member.
type Options struct {
	Node wire.NodeName
	Era  uint64
	// Peers are the Galera addresses of running members. Without any, the member begins the era.
	Peers []string
	// Donors are the members that should give a full copy. Another one does if they cannot.
	Donors []wire.NodeName
	// Position is what Recover has returned. It is zero for a member without a database.
	Position GTID
}

// ClusterName keeps the members of other instances and eras apart. Galera allows 32 characters.
func ClusterName(identity string, era uint64) string { return fmt.Sprintf("%s-%d", identity, era) }

// nodeName returns a node's name in Galera, which allows 31 characters, and finds a donor by the beginning of its name.
func nodeName(node wire.NodeName) string {
	sum := sha256.Sum256([]byte(node))
	return fmt.Sprintf("%.18s-%x", node, sum[:6])
}

// Lines returns the end of a member's configuration file. Its paths are relative to the data directory,
// because Galera's options have no quoting.
func (o Options) Lines(f Folder, s *Server) []string {
	at := func(port int) string { return net.JoinHostPort(s.Host, strconv.Itoa(port)) }
	const pem = "../" + certificateName

	provider := []string{
		"gmcast.listen_addr=ssl://" + at(s.Ports.Group),
		"ist.recv_addr=" + at(s.Ports.Incremental),
		// These ports have no login.
		"socket.ssl=yes", "socket.ssl_key=" + pem, "socket.ssl_cert=" + pem, "socket.ssl_ca=" + pem,
		// Otherwise two lagging members may restart without the third, and drop its last writes.
		"pc.recovery=false",
		// The cache is not synced, so after a power cut it may be torn, or have writes that were dropped.
		"gcache.recover=no", "gcache.size=128M",
	}

	var donors string
	for _, node := range o.Donors {
		donors += nodeName(node) + "," // the last comma allows any other donor
	}

	lines := []string{
		"wsrep_cluster_name=" + ClusterName(f.Identity, o.Era),
		`wsrep_cluster_address="gcomm://` + strings.Join(o.Peers, ",") + `"`,
		"wsrep_node_name=" + nodeName(o.Node),
		"wsrep_node_address=" + at(s.Ports.Group),
		"wsrep_node_incoming_address=" + string(o.Node) + ":" + strconv.Itoa(s.Ports.SQL), // Status.View reads the names
		`wsrep_provider_options="` + strings.Join(provider, ";") + `"`,
		"wsrep_sst_method=framedb",
		"wsrep_sst_receive_address=" + at(s.Ports.Transfer),
		`wsrep_sst_donor="` + donors + `"`,
		"wsrep_slave_threads=4",
		"wsrep_sync_wait=7", // for the clients that do not set it
	}
	if o.Position.UUID != "" {
		lines = append(lines, "wsrep_start_position="+o.Position.String())
	}
	return lines
}

// BaseLines returns the options that a start and a recovery share.
func BaseLines(library string) []string {
	return []string{"wsrep_on=ON", "wsrep_provider=" + library, "binlog_format=ROW", "innodb_autoinc_lock_mode=2"}
}

// FindLibrary returns the path of Galera's library.
//
// Errors: ErrUnavailable.
func FindLibrary() (string, error) {
	for _, dir := range []string{"/usr/lib/galera", "/usr/lib/galera-4", "/usr/lib64/galera", "/usr/lib64/galera-4"} {
		path := dir + "/libgalera_smm.so"
		if _, err := os.Stat(path); err == nil {
			return path, nil
		}
	}
	return "", wire.Errorf(wire.CodeUnavailable, "Galera's library is missing: install it (apt-get install galera-4)")
}

// reserved matches the variables on which the promises of three copies depend, in each of their spellings.
var reserved = regexp.MustCompile(`^((loose|skip|enable|disable|maximum)_)*(wsrep|binlog_format|innodb_autoinc_lock_mode|innodb_flush_log_at|` +
	`binlog_do_db|binlog_ignore_db|replicate_|slave_run_triggers|enforce_storage_engine|innodb$|innodb_read_only$|innodb_force_recovery|innodb_checksum_algorithm)`)

// CheckParameters refuses the system variables that a member must not get from a user.
//
// Errors: ErrInvalidArgument with the Field parameters.tidb.
func CheckParameters(object json.RawMessage) error {
	var variables map[string]json.RawMessage
	_ = json.Unmarshal(object, &variables) // the spec's validation reports what is wrong

	for name := range variables {
		if reserved.MatchString(strings.ReplaceAll(name, "-", "_")) {
			return wire.InField("parameters.tidb", wire.Errorf(wire.CodeInvalidArgument, "%q is set by FrameDB for three copies: leave it out", name))
		}
	}
	return nil
}
