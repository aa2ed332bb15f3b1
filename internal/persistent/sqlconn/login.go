// Package sqlconn makes connections to a database that may have several nodes. A [Route] keeps a
// process's connections on the active address, and [SyncReads] and [CheckGalera] hold what is
// special about Galera. [LimitLogins] bounds the wait for a server that does not answer.
package sqlconn

import (
	"crypto/tls"
	"crypto/x509"

	"github.com/go-sql-driver/mysql"
)

// Login has the fields of sqlstore.Server, which documents them and converts to it.
type Login struct {
	Address        string
	Socket         string
	User, Password string
	Database       string
	TLS            bool
	CA             string
}

// Config returns the driver's configuration.
func (l Login) Config() *mysql.Config {
	cfg := mysql.NewConfig()
	cfg.User, cfg.Passwd, cfg.DBName = l.User, l.Password, l.Database
	cfg.Net, cfg.Addr = "tcp", l.Address

	switch {
	case l.Socket != "":
		cfg.Net, cfg.Addr = "unix", l.Socket
	case l.TLS:
		cfg.TLSConfig = "true"
		if l.CA != "" {
			cfg.TLS = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12} // the driver sets ServerName
			cfg.TLS.RootCAs.AppendCertsFromPEM([]byte(l.CA))
		}
	}

	return cfg
}
