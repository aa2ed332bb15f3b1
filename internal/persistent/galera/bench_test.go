package galera

import (
	"bufio"
	"fmt"
	"io"
	"net"
	"os"
	"testing"
)

// BenchmarkFullCopy sends the same 256 MiB under a name whose pages are verified, and under one whose pages are not.
func BenchmarkFullCopy(b *testing.B) {
	table := string(newTable(256 << 20 / pageSize))
	certificate, err := NewCertificate()
	must(b, err)

	for _, c := range []struct{ name, file string }{{"verified", tableName}, {"unverified", "db/table.MAD"}} {
		b.Run(c.name, func(b *testing.B) {
			donor, joiner := newDir(b, map[string]string{c.file: table}), newDir(b, nil)
			must(b, donor.WriteCertificate(certificate))
			must(b, joiner.WriteCertificate(certificate))

			b.SetBytes(int64(len(table)))
			for b.Loop() {
				copyFully(b, donor, joiner)
			}
		})
	}
}

func copyFully(b *testing.B, donor, joiner Dir) {
	free, err := net.Listen("tcp", "127.0.0.1:0")
	must(b, err)
	free.Close()
	args := func(role string, dir Dir) []string {
		return []string{"--role", role, "--address", free.Addr().String(), "--datadir", dir.join(dataName), "--parent", fmt.Sprint(os.Getpid())}
	}

	protocol, server := io.Pipe()
	go func() { server.CloseWithError(Transfer(b.Context(), args("joiner", joiner), server)) }()
	lines := bufio.NewReader(protocol)
	_, err = lines.ReadString('\n')
	must(b, err)

	must(b, Transfer(b.Context(), args("donor", donor), &flushingServer{dir: donor}))
	_, err = io.ReadAll(lines)
	must(b, err)
}
