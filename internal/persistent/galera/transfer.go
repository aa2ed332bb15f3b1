package galera

import (
	"bufio"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/framedb/framedb/internal/lib/retry"
)

// TransferProgram is the name under which MariaDB starts the program for wsrep_sst_method=framedb.
const TransferProgram = "wsrep_sst_framedb"

// The donor sends one line, "KIND UUID:SEQNO DOMAIN". A tar of its data directory follows if the kind is full.
// Galera runs this program also if it only sends the missed writes, which it does itself.
const (
	kindFull        = "full"
	kindIncremental = "incremental"
)

const (
	// silenceTimeout ends a transfer whose other side does nothing. The donor takes no writes meanwhile.
	silenceTimeout = time.Minute
	// flushedName is the file in which a donor's server says that its files are ready for a copy.
	flushedName = "tables_flushed"
)

// transfer is one run of TransferProgram.
type transfer struct {
	dir     Dir
	address string // the joiner's
	// state is the donor's position for an incremental transfer, as the protocol spells it.
	state     string
	isDonor   bool
	isBypass  bool
	serverPID int // only a joiner gets it
	// server takes the lines of MariaDB's protocol.
	server io.Writer
}

// Transfer runs TransferProgram with the arguments that MariaDB gives it. It writes MariaDB's protocol to stdout.
func Transfer(ctx context.Context, args []string, stdout io.Writer) error {
	t, err := parseTransfer(args)
	if err != nil {
		return err
	}
	t.server = stdout

	if t.isDonor {
		return t.donate(ctx)
	}

	// A joiner whose server was killed must not go on writing into the data directory.
	ctx, cancel := context.WithCancel(ctx)
	var watcher sync.WaitGroup
	defer watcher.Wait()
	defer cancel()
	watcher.Go(func() {
		defer cancel()
		for syscall.Kill(t.serverPID, 0) == nil && retry.Sleep(ctx, 100*time.Millisecond) {
		}
	})
	return t.join(ctx)
}

func parseTransfer(args []string) (*transfer, error) {
	if end := slices.Index(args, "--mysqld-args"); end >= 0 {
		args = args[:end]
	}
	value := func(name string) string {
		if i := slices.Index(args, name); i >= 0 && i+1 < len(args) {
			return args[i+1]
		}
		return ""
	}

	t := &transfer{
		dir:   Dir(filepath.Dir(filepath.Clean(value("--datadir")))),
		state: value("--gtid") + " " + value("--gtid-domain-id"), isDonor: value("--role") == "donor", isBypass: slices.Contains(args, "--bypass"),
	}
	t.address, _, _ = strings.Cut(value("--address"), "/")
	t.serverPID, _ = strconv.Atoi(value("--parent"))

	if filepath.Base(value("--datadir")) != dataName || t.address == "" || (t.serverPID <= 0 && !t.isDonor) {
		return nil, errors.New("only the database of an instance with three copies starts this program")
	}
	return t, nil
}

func (t *transfer) tell(line string) error {
	_, err := fmt.Fprintln(t.server, line)
	return err
}

func (t *transfer) donate(ctx context.Context) error {
	config, err := t.dir.tlsConfig()
	if err != nil {
		return err
	}
	dialer := tls.Dialer{Config: config, NetDialer: &net.Dialer{Timeout: silenceTimeout}}
	conn, err := dialer.DialContext(ctx, "tcp", t.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	if t.isBypass {
		// The joiner reads the missed writes only once this program has ended.
		if err := t.tell("continue"); err != nil {
			return err
		}
		if _, err := fmt.Fprintln(conn, kindIncremental, t.state); err != nil {
			return err
		}
		return t.tell("done " + t.state)
	}

	if damage := t.dir.Damage(); damage != "" {
		return DamageError{damage}
	}

	state, err := t.flushTables(ctx)
	if err != nil {
		return err
	}

	out := bufio.NewWriterSize(impatient{conn}, 1<<20)
	fmt.Fprintln(out, kindFull, state)
	if err := errors.Join(t.dir.writeDatabase(ctx, out), out.Flush()); err != nil {
		return t.dir.noteDamage(err)
	}
	return errors.Join(t.tell("continue"), t.tell("done "+state))
}

// flushTables makes the server stop writing, and returns its position.
func (t *transfer) flushTables(ctx context.Context) (string, error) {
	flushed, failed := t.dir.join(dataName, flushedName), t.dir.join(dataName, "sst_error")
	for _, path := range []string{flushed, failed} {
		if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return "", err
		}
	}
	if err := t.tell("flush tables"); err != nil {
		return "", err
	}

	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	for retry.Sleep(ctx, 20*time.Millisecond) {
		if state, err := os.ReadFile(flushed); err == nil {
			return strings.TrimSpace(string(state)), os.Remove(flushed)
		}
		if _, err := os.Stat(failed); err == nil {
			return "", errors.New("the server could not flush its tables")
		}
	}
	return "", fmt.Errorf("wait for the server to flush its tables: %w", ctx.Err())
}

func (t *transfer) join(ctx context.Context) error {
	conn, err := t.acceptDonor(ctx)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()

	in := bufio.NewReaderSize(impatient{conn}, 1<<20)
	head, err := in.ReadSlice('\n')
	if err != nil {
		return fmt.Errorf("read from the donor: %w", err)
	}

	kind, state, _ := strings.Cut(strings.TrimSpace(string(head)), " ")
	switch kind {
	case kindIncremental:
	case kindFull:
		if err := t.dir.replaceDatabase(in); err != nil {
			return err
		}
	default:
		return fmt.Errorf("the donor offers the unknown transfer %q", kind)
	}
	return t.tell(state)
}

// acceptDonor returns the first connection that has the instance's certificate.
func (t *transfer) acceptDonor(ctx context.Context) (net.Conn, error) {
	config, err := t.dir.tlsConfig()
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", t.address)
	if err != nil {
		return nil, err
	}
	defer listener.Close()

	ctx, cancel := context.WithTimeout(ctx, silenceTimeout)
	defer cancel()
	defer context.AfterFunc(ctx, func() { listener.Close() })()
	if err := t.tell("ready " + t.address); err != nil {
		return nil, err
	}

	for {
		plain, err := listener.Accept()
		if err != nil {
			return nil, fmt.Errorf("wait for the donor: %w", errors.Join(ctx.Err(), err))
		}

		conn := tls.Server(plain, config)
		handshake, cancel := context.WithTimeout(ctx, silenceTimeout/6)
		err = conn.HandshakeContext(handshake)
		cancel()
		if err == nil {
			return conn, nil
		}
		conn.Close()
	}
}

// impatient is a connection on which each read and write may take silenceTimeout.
type impatient struct{ conn net.Conn }

func (c impatient) Read(p []byte) (int, error) {
	c.conn.SetReadDeadline(time.Now().Add(silenceTimeout))
	return c.conn.Read(p)
}

func (c impatient) Write(p []byte) (int, error) {
	c.conn.SetWriteDeadline(time.Now().Add(silenceTimeout))
	return c.conn.Write(p)
}
