package agent

import (
	"errors"
	"fmt"
	"io"

	"github.com/framedb/framedb/deploy/process"
)

// check prints the effective configuration, including values chosen at startup.
//
// It returns the startup errors that can be detected in advance: a node name that differs
// from the data directory's, missing Redis programs and unusable TLS files.
func check(out io.Writer, cfg Config) error {
	var errName error
	if cfg.DataDir == "" {
		fill(&cfg.NodeName, hostName())
		fmt.Fprintln(out, "# In a temporary directory that is created at startup: data_dir, socket, socket_dir, password_file")
	} else {
		cfg.NodeName, _, errName = (&dataDir{path: cfg.DataDir}).chooseName(cfg.NodeName)
	}
	var errPrograms error
	if cfg.Driver == processDriver {
		cfg.RedisServer, cfg.RedisSentinel, errPrograms = process.Programs(cfg.RedisServer, cfg.RedisSentinel)
	}
	if err := errors.Join(errName, errPrograms, cfg.checkTLSFiles()); err != nil {
		return err
	}
	for _, note := range cfg.notes {
		fmt.Fprintln(out, "#", note)
	}
	_, err := fmt.Fprintln(out, cfg.YAML())
	return err
}
