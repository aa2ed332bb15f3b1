package process

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/persistent/startfault"
)

// mariadb replaces TiDB on a single machine. Acknowledged writes survive kill -9 and power
// loss.
type mariadb struct{ path string }

var _ database = mariadb{}

func (m mariadb) kind() kind          { return mariadbServer }
func (m mariadb) engine() wire.Engine { return wire.EngineMariaDB }
func (m mariadb) program() string     { return m.path }
func (m mariadb) setsUpAtStart() bool { return true }
func (m mariadb) settingsSQL() string { return "" }

// mariadbReserved lists the settings that are reserved for the driver.
var mariadbReserved = []string{
	"basedir", "bind_address", "datadir", "init_file", "pid_file", "plugin_dir", "plugin_load", "plugin_load_add", "port",
	"skip_grant_tables", "skip_networking", "socket", "tmpdir", "user", "defaults_file", "defaults_extra_file", "bootstrap", "chroot", "daemonize",
}

// mariadbTmp is the path of storage.tmp relative to the data directory, which is the
// server's working directory. An absolute path could contain ':', which MariaDB reads as a
// separator between directories.
const mariadbTmp = "../" + tmpName

// noNativeIO keeps InnoDB from io_uring. Debian 12's gVisor offers only a part of it, and the server aborts there.
const noNativeIO = "innodb_use_native_aio=OFF"

// mariadbDefaults keep writes durable and use little memory, since a laptop may run
// several servers.
var mariadbDefaults = []string{
	"character_set_server=utf8mb4",
	"collation_server=utf8mb4_bin",
	"skip_name_resolve=ON",
	"max_allowed_packet=64M",
	"max_connections=3000",           // eight for each of 300 agents, and some for programs
	"max_prepared_stmt_count=150000", // a connection keeps up to 40
	"innodb_flush_log_at_trx_commit=1",
	"innodb_doublewrite=ON",
	"innodb_buffer_pool_size=64M",
	"innodb_log_file_size=96M",
	noNativeIO,
	"key_buffer_size=1M",
	"aria_pagecache_buffer_size=8M",
	"table_open_cache=200",
	"performance_schema=OFF",
	"skip_log_bin=ON",
	"local_infile=OFF",
}

// usePageCache lets the kernel cache and read ahead, because the buffer pool is small. A bucket's
// database goes without, since its check must read the disk. MariaDB 11 deprecates the first setting
// in favor of the second. With the prefix loose, a server ignores the one that it lacks.
const (
	flushMethod  = "loose_innodb_flush_method=fsync\n"
	usePageCache = flushMethod + "loose_innodb_data_file_buffering=ON\n"
)

// servesAs reports whether a server that was started with one configuration needs no restart for
// another. The page cache is not worth an outage, so it waits for the next start.
func servesAs(started, wanted []byte) bool {
	return slices.ContainsFunc([]string{usePageCache, flushMethod, ""}, func(settings string) bool {
		return bytes.Equal(started, bytes.Replace(wanted, []byte(usePageCache), []byte(settings), 1))
	})
}

func (m mariadb) config(s *storage, spec *wire.StorageSpec) ([]byte, error) {
	var b bytes.Buffer
	b.WriteString("# written by FrameDB before each start\n[mariadbd]\n")
	for _, line := range mariadbDefaults {
		fmt.Fprintln(&b, line)
	}
	if !spec.Layout().IsBucket() {
		b.WriteString(usePageCache)
	}
	if err := writeVariables(&b, spec.Parameters.TiDB, mariadbReserved); err != nil {
		return nil, err
	}
	if os.Geteuid() == 0 {
		b.WriteString("user=root\n")
	}
	socket := s.socket
	if socket == "" {
		socket = "mariadbd.sock" // relative to the data directory
	}
	for _, line := range [][2]string{
		{"datadir", s.data()}, {"tmpdir", mariadbTmp}, {"socket", socket}, {"pid_file", filepath.Join(s.data(), "mariadbd.pid")}, {"init_file", s.setup()},
	} {
		fmt.Fprintf(&b, "%s=%s\n", line[0], quotedOption(line[1]))
	}
	return b.Bytes(), nil
}

// quotedOption quotes a value for a MariaDB option file, which has no \x escapes.
func quotedOption(value string) string {
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(value) + `"`
}

var variable = regexp.MustCompile(`^[a-z][a-z0-9_-]{0,99}$`)

// writeVariables writes a JSON object of system variables, sorted by name.
func writeVariables(b io.Writer, object json.RawMessage, own []string) error {
	if len(object) == 0 {
		return nil
	}
	refuse := func(name, reason string) error {
		return wire.InField("parameters.tidb", wire.Errorf(wire.CodeInvalidArgument, "%q %s", name, reason))
	}
	var values map[string]any
	dec := json.NewDecoder(bytes.NewReader(object))
	dec.UseNumber()
	if err := dec.Decode(&values); err != nil {
		return wire.InField("parameters.tidb", wire.Errorf(wire.CodeInvalidArgument, "%v", err))
	}
	names := make([]string, 0, len(values))
	for name := range values {
		names = append(names, name)
	}
	slices.Sort(names)
	for _, name := range names {
		plain := strings.ReplaceAll(name, "-", "_")
		if !variable.MatchString(name) {
			return refuse(name, "is not the name of a system variable: this instance runs on MariaDB, not TiDB")
		}
		if slices.Contains(own, plain) || slices.Contains(own, strings.TrimPrefix(plain, "loose_")) {
			return refuse(name, "is set by FrameDB: leave it out")
		}
		text, ok := variableText(values[name])
		if !ok {
			return refuse(name, "must be a single-line string, a number or a boolean: this instance runs on MariaDB, which takes system variables")
		}
		fmt.Fprintf(b, "%s=%s\n", plain, text)
	}
	return nil
}

func variableText(value any) (text string, ok bool) {
	switch v := value.(type) {
	case bool:
		return map[bool]string{true: "ON", false: "OFF"}[v], true
	case json.Number:
		return v.String(), true
	case string:
		return quotedOption(v), !strings.ContainsAny(v, "\n\r\x00")
	}
	return "", false
}

// check lets MariaDB parse the configuration. MariaDB accesses its data directory while
// doing so, so it gets a temporary one.
func (m mariadb) check(ctx context.Context, s *storage, conf []byte) error {
	quarantined, err := os.MkdirTemp(s.dir, "check-")
	if err != nil {
		return fileError(s.dir, err)
	}
	defer os.RemoveAll(quarantined)
	file := filepath.Join(quarantined, "conf")
	if err := writeFile(file, conf); err != nil {
		return err
	}
	cmd := exec.CommandContext(ctx, m.path, "--defaults-file="+file, "--datadir="+quarantined, "--tmpdir="+quarantined, "--help", "--verbose")
	output, err := m.run(cmd)
	if err == nil || ctx.Err() != nil {
		return ctx.Err()
	}
	if diskIsFull(output) {
		return fileError(file, syscall.ENOSPC)
	}
	if denial := startfault.DenialIn(output); denial != "" {
		return deniedError(denial)
	}
	return wire.InField("parameters.tidb", wire.Errorf(wire.CodeInvalidArgument, "MariaDB refuses the parameters: %s", lastErrorOf(output)))
}

// create runs MariaDB's bootstrap, which creates the system tables and exits. The only
// user afterwards is the owner of the system views.
func (m mariadb) create(ctx context.Context, s *storage, _ []byte, dir string) error {
	script, err := m.systemTables()
	if err != nil {
		return err
	}
	args := []string{
		"--no-defaults", "--bootstrap", "--datadir=" + dir, "--tmpdir=" + mariadbTmp, "--log-warnings=0",
		"--innodb-buffer-pool-size=64M", "--innodb-log-file-size=96M", "--" + noNativeIO,
	}
	if os.Geteuid() == 0 {
		args = append(args, "--user=root")
	}
	cmd := exec.CommandContext(ctx, m.path, args...)
	cmd.Stdin = io.MultiReader(strings.NewReader("CREATE DATABASE IF NOT EXISTS mysql;\nUSE mysql;\nSET @auth_root_socket=NULL;\n"), bytes.NewReader(script))
	output, err := m.run(cmd)
	switch {
	case err == nil:
		return nil
	case ctx.Err() != nil:
		return ctx.Err()
	case diskIsFull(output):
		return fileError(dir, syscall.ENOSPC)
	}
	if denial := startfault.DenialIn(output); denial != "" {
		return deniedError(denial)
	}
	return wire.Errorf(wire.CodeUnavailable, "%s could not create a database: %v: %s", m.path, err, lastErrorOf(output))
}

// run runs a helper program and returns its standard error.
func (m mariadb) run(cmd *exec.Cmd) (output string, err error) {
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	err = runHelper(cmd)
	return stderr.String(), err
}

// systemTables returns the SQL scripts that ship with the server. Their names vary between
// versions.
func (m mariadb) systemTables() ([]byte, error) {
	program, err := filepath.EvalSymlinks(m.path)
	if err != nil {
		return nil, err
	}
	prefix := filepath.Dir(filepath.Dir(program))
	var tried []string
	for _, share := range []string{filepath.Join(prefix, "share"), "/usr/share"} {
		for _, vendor := range []string{"mysql", "mariadb"} {
			for _, name := range []string{"mysql", "mariadb"} {
				tables := filepath.Join(share, vendor, name+"_system_tables.sql")
				script, err := os.ReadFile(tables)
				if err == nil {
					performance, _ := os.ReadFile(filepath.Join(share, vendor, name+"_performance_tables.sql"))
					return append(append(script, '\n'), performance...), nil
				}
				tried = append(tried, tables)
			}
		}
	}
	return nil, wire.InField("mariadbd", wire.Errorf(wire.CodeUnavailable,
		"the system tables of %s are not found (%s): install MariaDB by its package (apt-get install mariadb-server-core)", m.path, strings.Join(tried, ", ")))
}

var noSpace = regexp.MustCompile(`(?i)no space left on device|errcode: 28\b|errno: ?28\b|OS error 28\b|error number 28\b|failed with error 28\b`)

func diskIsFull(output string) bool { return noSpace.MatchString(output) }

// mariadbPrefix matches the start of an error line, such as "2026-11-30 19:33:06 0 [ERROR]
// ".
var mariadbPrefix = regexp.MustCompile(`^[-0-9]+ +[:0-9]+ +\d+ \[ERROR\] `)

// lastErrorOf returns the last error line in MariaDB's output.
func lastErrorOf(output string) string {
	lines := strings.Split(strings.TrimSpace(output), "\n")
	for _, line := range slices.Backward(lines) {
		text := mariadbPrefix.ReplaceAllString(line, "")
		if text != line && !strings.HasSuffix(text, "Aborting") || strings.HasPrefix(line, "ERROR:") {
			return text
		}
	}
	return lines[len(lines)-1]
}

// startLogBytes is how much of a database's log is searched for the cause of a failed start. MariaDB writes
// tens of KiB for each damaged page.
const startLogBytes = 1 << 20

// loggedCause returns the error in the server's log that has ended its start, and its cure if one is known.
func (s server) loggedCause() (cause, cure string) {
	if s.kind != tidbServer && s.kind != mariadbServer {
		return ifEmpty(s.loggedDamage(), lastLine(s.log())), ""
	}

	output, err := tail(s.log(), startLogBytes)
	switch {
	case err != nil:
		return "see " + s.log(), ""
	case s.kind == tidbServer:
		cause = lastErrorOfTiDB(output[max(0, len(output)-16<<10):])
	default:
		cause = startfault.FirstError(output)
		cure = startfault.Cure(cause, filepath.Join(s.dir, dataName))
	}
	return fmt.Sprintf("%q (%s)", cause, s.log()), cure
}

func tail(path string, n int64) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	info, err := f.Stat()
	if err != nil {
		return "", err
	}
	b := make([]byte, min(n, info.Size()))
	_, err = f.ReadAt(b, info.Size()-int64(len(b)))
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return string(b), err
}
