package client

import (
	"log/slog"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
)

// Environment variables that provide defaults for [Config].
const (
	// EnvAddr is a comma-separated list of agents: http://host:port or unix:///path.
	EnvAddr = "FRAMEDB_ADDR"
	// EnvSocket is the path of the agent's unix socket.
	EnvSocket = "FRAMEDB_SOCKET"
	// EnvPasswordFile is a file that holds the deployment's Redis password.
	EnvPasswordFile = "FRAMEDB_PASSWORD_FILE"
	// EnvCACert is a PEM file with the authority of the agents' certificates.
	EnvCACert = "FRAMEDB_CACERT"
	// EnvTokenFile is a file that holds an API token.
	EnvTokenFile = "FRAMEDB_TOKEN_FILE"
)

// Default addresses of an agent.
const (
	DefaultAddr       = "http://127.0.0.1:5000"
	defaultSocket     = "/run/framedb/agent.sock"
	defaultDataSocket = "/var/lib/framedb/agent.sock"
)

// Config configures a client. The zero value uses the agent on this machine.
type Config struct {
	// Addrs lists agents as http://host:port or unix:///path. One reachable agent is enough:
	// the client discovers the others and fails over to them, using TLS if the first one did.
	// It prefers a local agent and its unix socket. [PersonalAddr] names the user's own agent.
	// An address of the form http://NAME:TOKEN@host:port gives the token, and replaces TokenFile.
	//
	// The default is $FRAMEDB_ADDR, or else $FRAMEDB_SOCKET. Without both, the client tries
	// /run/framedb/agent.sock, /var/lib/framedb/agent.sock and http://127.0.0.1:5000.
	Addrs []string
	// AddrsOnly disables discovery, for example to inspect one agent. The client then fails
	// over only within Addrs.
	AddrsOnly bool
	// CAFile is a PEM file with the authority that signs the agents' certificates
	// (tls_cert_file). The default is $FRAMEDB_CACERT. It enables TLS for all TCP addresses
	// that do not start with http://. Certificates must have the name framedb-agent, whatever
	// the address. A replaced file takes effect within seconds.
	CAFile string
	// TokenFile is a file that contains only the API token, as `framedb token create`
	// prints it. The default is $FRAMEDB_TOKEN_FILE. The file is read again when an
	// agent rejects the token. A missing or unknown token causes ErrUnauthorized, and an
	// insufficient role ErrForbidden; neither is retried at another agent. A client with a
	// token does not follow redirects.
	TokenFile string
	// HTTPClient replaces the built-in client for http:// and https:// addresses. CAFile does
	// not apply to it, and Close leaves its connections open. Its Timeout should be zero,
	// because some calls wait for minutes.
	HTTPClient *http.Client
	// NodeTags selects among a source's mappings, in order of preference. The default is the
	// tags of the local agent, if there is one.
	NodeTags []wire.NodeTag
	// Password is the deployment's Redis password. The default is the content of
	// $FRAMEDB_PASSWORD_FILE. Without that, the client asks the agent over its unix socket,
	// which works only for root and the agent's own user.
	//
	// The value "framedb-app <password>" selects the restricted user wire.AppUser.
	Password string
	// Logger receives messages about retries and reconnects. Nil disables logging.
	// go-redis has a global logger of its own, which redis.SetLogger replaces.
	Logger *slog.Logger
	// Timeout bounds one attempt, in addition to any requested wait. It applies to agents that
	// are alive but slow: the client leaves a dead or frozen agent within a second if another
	// one responds. A low value can cut off large transfers. The default is 30 s.
	Timeout time.Duration
	// RetryFor is how long a call is retried after its first failure, in addition to any requested
	// wait. A high value outlasts elections and agent restarts; a low one reports failures sooner.
	// The default is 10 s. A negative value disables retries, except for immediate failover to
	// another agent.
	RetryFor time.Duration
	// AwaitApplied makes a change of a mapping return only when the agent that took it shows it to
	// all its callers. Without it, other clients may read the former mapping there for a moment.
	AwaitApplied bool
}

func (c Config) withDefaults() Config {
	if c.Logger == nil {
		c.Logger = slog.New(slog.DiscardHandler)
	}
	if c.Timeout == 0 {
		c.Timeout = 30 * time.Second
	}
	if c.RetryFor == 0 {
		c.RetryFor = 10 * time.Second
	}
	return c
}

// addresses returns Addrs or its default, best first.
func (c Config) addresses() []string {
	if len(c.Addrs) > 0 {
		return c.Addrs
	}
	if env := os.Getenv(EnvAddr); env != "" {
		return strings.Split(env, ",")
	}
	if socket := os.Getenv(EnvSocket); socket != "" {
		return []string{"unix://" + socket}
	}
	// The TCP address has no scheme, so that CAFile applies to it.
	return []string{"unix://" + defaultSocket, "unix://" + defaultDataSocket, strings.TrimPrefix(DefaultAddr, "http://")}
}
