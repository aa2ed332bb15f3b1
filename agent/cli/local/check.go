package local

import (
	"cmp"
	"errors"
	"fmt"
	"io"

	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/agent/datadir"
	"github.com/framedb/framedb/deploy/process"
)

// check prints the effective configuration, including values chosen at startup.
//
// It returns the startup errors that can be detected in advance: a node name that differs
// from the data directory's, missing Redis programs and unusable TLS files.
func check(out io.Writer, cfg config.Config) error {
	var errName error
	if cfg.DataDir == "" {
		cfg.NodeName = cmp.Or(cfg.NodeName, datadir.HostName())
		fmt.Fprintln(out, "# In a temporary directory that is created at startup: data_dir, socket, socket_dir, bodies_dir, secret_file, password_file")
	} else {
		cfg.NodeName, _, errName = datadir.ChooseName(cfg.DataDir, cfg.NodeName)
	}
	var errPrograms error
	if cfg.Driver == config.ProcessDriver {
		cfg.RedisServer, cfg.RedisSentinel, errPrograms = process.Programs(cfg.RedisServer, cfg.RedisSentinel)
	}
	if err := errors.Join(errName, errPrograms, config.CheckTLSFiles(&cfg)); err != nil {
		return err
	}
	for _, note := range config.ExtraOf(&cfg).Notes {
		fmt.Fprintln(out, "#", note)
	}
	_, err := fmt.Fprintln(out, cfg.YAML())
	return err
}
