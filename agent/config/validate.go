package config

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/httpapi/web"
	"github.com/framedb/framedb/internal/lib/certs"
	"github.com/framedb/framedb/internal/lib/images"
)

// maxSocketPath is the longest unix socket path on Linux: sun_path has 108 bytes,
// including the terminating NUL.
const maxSocketPath = 107

// Validate returns an ErrInvalidArgument if any key is invalid. The error's Field names
// the first invalid key, and its message has one line per invalid key.
func (c *Config) Validate() error {
	checks := []struct {
		key string
		err error
	}{
		{"listen", CheckHostPort(c.Listen)},
		{"s3_listen", optional(c.S3Listen, func() error { return CheckHostPort(c.S3Listen) })},
		{"s3_domains", checkEach(c.S3Domains, checkPageHost)},
		{"s3_cors_origins", checkEach(c.S3CORSOrigins, c.checkOrigin)},
		{"socket", checkSocket(c.Socket)},
		{"socket_dir", checkSocketDir(c.SocketDir, c.NodeTags)},
		{"node_name", optional(c.NodeName, c.NodeName.Validate)},
		{"node_tag", checkTags(c.NodeTags)},
		{"driver", oneOf(c.Driver, ProcessDriver, KubernetesDriver)},
		{"namespace", wire.FrameDBID(c.Namespace).Validate()},
		{"secret_file", c.checkSecret()},
		{"password_file", checkPassword(c.PasswordFile, c.DataDir)},
		{"advertise", checkAdvertise(c.Advertise)},
		{"expect", checkExpect(c.Expect)},
		{"max_voters", checkVoters(c.MaxVoters)},
		{"ephemeral_labels", checkEach(c.EphemeralLabels, checkLabel)},
		{"forget_deleted_after", optional(c.ForgetDeletedAfter, func() error { return CheckRange(c.ForgetDeletedAfter, time.Second, maxForgetDeletedAfter) })},
		{"max_cameras", checkMaxCameras(c.MaxCameras)},
		{"raft_bind", CheckHostPort(c.RaftBind)},
		{"gossip_bind", CheckHostPort(c.GossipBind)},
		{certs.CertField, checkReadable(c.TLSCertFile)},
		{certs.KeyField, checkReadable(c.TLSKeyFile)},
		{certs.CAField, checkReadable(c.TLSCAFile)},
		{certs.RedisCertField, checkReadable(c.RedisTLSCertFile)},
		{certs.RedisKeyField, checkReadable(c.RedisTLSKeyFile)},
		{"anonymous_role", optional(c.AnonymousRole, func() error { return oneOf(c.AnonymousRole, noRole, "reader", "writer", "admin") })},
		{"api_tokens_file", checkTokens(c.APITokensFile, "")},
		{"narrow_tokens_file", checkNarrowTokens(c.APITokensFile, c.NarrowTokensFile)},
		{"ffmpeg_hwaccel", images.CheckAccelerator(c.FFmpegHWAccel)},
		{"page_host", checkEach(c.PageHosts, checkPageHost)},
		{"join", checkEach(c.Join, checkJoin)},
		{"redis_port", optional(c.RedisPort, func() error { return checkPort(c.RedisPort) })},
		{"sentinel_port", checkPort(c.SentinelPort)},
		{"storage_port", checkPort(c.StoragePort)},
		{"ingest_memory_bytes", CheckRange(c.IngestMemoryBytes, 16<<20, 1<<40)},
		{"ingest_spool_bytes", CheckRange(c.IngestSpoolBytes, 64<<20, 1<<50)},
		{"ingest_spool_age", CheckRange(c.IngestSpoolAge, time.Minute, maxSpoolAge)},
		{"object_cache", CheckRange(c.ObjectCache, -1, 1<<50)},
		{"storage_min_free", CheckRange(c.StorageMinFree, 1<<20, 1<<50)},
		{"ingest_spool_min_free", CheckRange(c.IngestSpoolMinFree, 1<<20, 1<<50)},
		{"ingest_sync_every", CheckRange(c.IngestSyncEvery, 0, time.Minute)},
		{"ingest_spill_after", CheckRange(c.IngestSpillAfter, time.Millisecond, time.Hour)},
		{"shared_memory_bytes", optional(c.SharedMemoryBytes, func() error { return CheckRange(c.SharedMemoryBytes, MinSharedMemory, 1<<40) })},
		{"log_level", oneOf(c.LogLevel, "debug", "info", "warn", "error")},
		{"log_format", oneOf(c.LogFormat, "text", "json")},
	}
	var wrong []error
	for _, check := range checks {
		if check.err != nil {
			wrong = append(wrong, wire.InField(check.key, asInvalid(check.err)))
		}
	}
	if _, err := ReadPasswords(c); err != nil {
		wrong = append(wrong, err)
	}
	wrong = append(wrong, c.checkTLS()...)
	wrong = append(wrong, c.checkOrigins()...)
	wrong = append(wrong, checkTargets(backupTargetsKey, c.BackupTargets)...)
	wrong = append(wrong, c.checkBackupDirectories()...)
	return errors.Join(append(wrong, checkTargets(storesKey, c.Stores)...)...)
}

// checkTLS requires either all TLS files or none.
func (c *Config) checkTLS() (wrong []error) {
	files := []struct{ key, path string }{{certs.CertField, c.TLSCertFile}, {certs.KeyField, c.TLSKeyFile}, {certs.CAField, c.TLSCAFile}}
	given := slices.ContainsFunc(files, func(f struct{ key, path string }) bool { return f.path != "" })
	for _, f := range files {
		if given && f.path == "" {
			wrong = append(wrong, wire.InField(f.key, wire.Errorf(wire.CodeInvalidArgument,
				"is missing: give tls_cert_file, tls_key_file and tls_ca_file, or none of them")))
		}
	}
	if c.TLSOptional && !given {
		wrong = append(wrong, wire.InField("tls_optional", wire.Errorf(wire.CodeInvalidArgument,
			"requires TLS: give tls_cert_file, tls_key_file and tls_ca_file, or leave it out")))
	}
	if err := c.checkRedisTLS(); err != nil {
		wrong = append(wrong, err)
	}
	return wrong
}

// asInvalid gives CodeInvalidArgument to an error without a code.
func asInvalid(err error) error {
	var e *wire.Error
	if errors.As(err, &e) {
		return err
	}
	return wire.Errorf(wire.CodeInvalidArgument, "%v", err)
}

func optional[T comparable](value T, check func() error) error {
	var zero T
	if value == zero {
		return nil
	}
	return check()
}

func oneOf(value string, allowed ...string) error {
	if !slices.Contains(allowed, value) {
		return wire.Errorf(wire.CodeInvalidArgument, "%q is unknown: give one of %v", value, allowed)
	}
	return nil
}

// CheckHostPort checks that addr has the form host:port.
func CheckHostPort(addr string) error {
	_, port, err := net.SplitHostPort(addr)
	if err == nil {
		var n int
		if n, err = strconv.Atoi(port); err == nil && (n < 0 || n > 65535) {
			err = errors.New("port out of range")
		}
	}
	if err != nil {
		return wire.Errorf(wire.CodeInvalidArgument, "%q is not an address: give host:port, for instance 127.0.0.1:5000", addr)
	}
	return nil
}

func checkAdvertise(host string) error {
	if ip := net.ParseIP(host); ip == nil || ip.IsUnspecified() {
		return wire.Errorf(wire.CodeInvalidArgument, "%q is not an IP address that other machines can connect to: give one of this machine", host)
	}
	return nil
}

var pageHost = regexp.MustCompile(`^[\w-]+(\.[\w-]+)*\.?$`)

func checkPageHost(name string) error {
	if !pageHost.MatchString(name) {
		return wire.Errorf(wire.CodeInvalidArgument, "%q is not a host name: give one such as framedb.example.com, without scheme, port, path or wildcard", name)
	}
	return nil
}

// checkOrigin accepts an origin as browsers send it.
func (c *Config) checkOrigin(origin string) error {
	u, err := url.Parse(origin)
	switch {
	case origin == "*" && (AdmitsAnonymous(c) || AccessOf(c).AdmitsOwnUser):
		return wire.Errorf(wire.CodeInvalidArgument,
			"with anonymous_role, or with --dev and no api_tokens_file, * would let any web site use the objects: name the origins")
	case origin == "*":
		return nil
	case err != nil || u.Host == "" || !strings.EqualFold(origin, u.Scheme+"://"+u.Host) || strings.Contains(origin, "*"):
		return wire.Errorf(wire.CodeInvalidArgument, "%q is not an origin: give one such as https://label.example.com:8080, without a path, a final slash or a wildcard", origin)
	case u.Scheme == "http" && u.Port() == "80", u.Scheme == "https" && u.Port() == "443":
		return wire.Errorf(wire.CodeInvalidArgument, "%q has the default port, which browsers leave out: remove it", origin)
	}
	return nil
}

func checkExpect(n int) error {
	if n < 0 {
		return wire.Errorf(wire.CodeInvalidArgument, "%d is negative: give the number of agents that bootstrap the deployment, or leave it out", n)
	}
	return nil
}

func checkVoters(n int) error {
	if n < 1 || n%2 == 0 {
		return wire.Errorf(wire.CodeInvalidArgument, "%d is invalid: give an odd number, such as 3 or 5", n)
	}
	return nil
}

func checkJoin(addr string) error {
	if path, ok := strings.CutPrefix(addr, "file:"); ok {
		if path == "" {
			return wire.Errorf(wire.CodeInvalidArgument, "%q names no file", addr)
		}
		return nil
	}
	return CheckHostPort(addr)
}

// maxSpoolAge is shorter than the time for which instances remember an agent's ingest
// position.
const maxSpoolAge = 29 * 24 * time.Hour

// CheckRange checks that n lies between minimum and maximum, inclusive.
func CheckRange[T int64 | time.Duration](n, minimum, maximum T) error {
	if n < minimum || n > maximum {
		return wire.Errorf(wire.CodeInvalidArgument, "%v is out of range: give %v to %v", n, minimum, maximum)
	}
	return nil
}

func checkPort(n int) error {
	if n < 1 || n > 65535 {
		return wire.Errorf(wire.CodeInvalidArgument, "%d is out of range: give 1 to 65535", n)
	}
	return nil
}

func checkSocket(path string) error {
	if len(path) > maxSocketPath {
		return wire.Errorf(wire.CodeInvalidArgument, "%s has %d bytes, a unix socket path at most %d: give a shorter one", path, len(path), maxSocketPath)
	}
	return nil
}

// checkSocketDir checks that <dir>/<tag>.sock is short enough for every tag.
func checkSocketDir(dir string, tags []wire.NodeTag) error {
	for _, tag := range tags {
		if err := checkSocket(dir + "/" + string(tag) + ".sock"); err != nil {
			return err
		}
	}
	return nil
}

func checkTags(tags []wire.NodeTag) error {
	return checkEach(tags, wire.NodeTag.Validate)
}

func checkEach[T any](values []T, check func(T) error) error {
	for _, v := range values {
		if err := check(v); err != nil {
			return err
		}
	}
	return nil
}

// checkPassword checks that the password file is readable. It skips the default file in
// the data directory, which the agent creates at its first start.
func checkPassword(file, dir string) error {
	if file == filepath.Join(dir, datadir.PasswordFile) {
		return nil
	}
	return checkReadable(file)
}

func checkTokens(file, narrowFile string) error {
	_, err := web.OpenTokens(web.Policy{File: file, NarrowFile: narrowFile}, nil)
	return err
}

// checkReadable checks that a file can be opened. An empty path is valid.
func checkReadable(path string) error {
	if path == "" {
		return nil
	}
	f, err := os.Open(path)
	if err != nil {
		return fmt.Errorf("cannot be read: %w", err)
	}
	return f.Close()
}

// checkRedisTLS requires both files for Redis or none, and the agent's own TLS with them.
func (c *Config) checkRedisTLS() error {
	field, message := certs.RedisCertField, "requires TLS for the agent, whose tls_ca_file signs it: give tls_cert_file, tls_key_file and tls_ca_file"
	switch {
	case c.RedisTLSCertFile == "" && c.RedisTLSKeyFile == "":
		return nil
	case c.RedisTLSKeyFile == "":
		field = certs.RedisKeyField
		fallthrough
	case c.RedisTLSCertFile == "":
		message = "is missing: give redis_tls_cert_file and redis_tls_key_file, or neither"
	case c.TLSCAFile != "":
		return nil
	}
	return wire.InField(field, wire.Errorf(wire.CodeInvalidArgument, "%s", message))
}

func checkMaxCameras(n int) error {
	if n < 0 {
		return wire.Errorf(wire.CodeInvalidArgument, "%d is negative: give a number of cameras, or 0 for no limit", n)
	}
	return nil
}

// checkNarrowTokens does not repeat an error of the other file under this one's key.
func checkNarrowTokens(file, narrowFile string) error {
	if checkTokens(file, "") != nil {
		return nil
	}
	return checkTokens(file, narrowFile)
}
