package local

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"text/tabwriter"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/doctor"
	"github.com/framedb/framedb/agent/config"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/deploy/kubernetes"
	"github.com/framedb/framedb/internal/lib/certs"
)

// Doctor is `framedb doctor`. It is here and not with the rest of the
// command line because it reads the agent's configuration and asks Kubernetes.
// Each of the additions completes the doctor's Config.
func Doctor(additions ...func(*doctor.Config)) *cobra.Command {
	var asJSON bool
	cmd := &cobra.Command{
		Use:   "doctor",
		Short: "Diagnose the deployment and suggest a remedy for each problem",
		Long: `Check the deployment and print each problem with its remedy. The command changes
nothing. The exit code is 1 if it finds a problem. A check that cannot run from
this machine is reported as "unseen" and does not count as a problem.

Most checks need a node with an agent. On Kubernetes run it in an agent's pod,
where it has the agent's configuration and rights:

  kubectl -n framedb exec ds/framedb-agent -- framedb doctor

It prints the findings that framedb status and the web UI show. A "notice", such as
a silent camera, does not change the exit code. It adds the checks that depend on
where it runs: ports (REST API, gossip and Raft of each agent), clocks, sockets,
memory (whether Redis can fork) and tls (the files on disk); on Kubernetes also
labels, rbac (the agent's rights) and crd (TiDB Operator).`,
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			cfg, err := config.Load(cmd.Flags(), os.Environ())
			if err != nil {
				return err
			}
			ctx, cancel := commandContext(cmd)
			defer cancel()
			examination := doctor.Config{
				Addrs: doctorAddrs(cmd, &cfg), Driver: cfg.Driver, Namespace: cfg.Namespace, StorageNamespace: cmp.Or(cfg.StorageNamespace, kubernetes.DefaultStorageNamespace), Kubeconfig: cfg.Kubeconfig,
				RedisServer: cfg.RedisServer, RedisSentinel: cfg.RedisSentinel, GossipLabel: cfg.GossipLabel, TLS: authority(&cfg),
				FFmpeg: cfg.FFmpeg, HWAccel: cfg.FFmpegHWAccel,
			}
			for _, add := range additions {
				add(&examination)
			}

			findings, err := doctor.Examine(ctx, examination)
			if err != nil {
				return err
			}
			if err := printFindings(cmd.OutOrStdout(), findings, asJSON || wantsJSON(cmd)); err != nil {
				return err
			}
			return verdict(findings)
		},
	}
	cmd.Flags().String("config", "", "configuration file of the agent, YAML (FRAMEDB_CONFIG)")
	cmd.Flags().BoolVar(&asJSON, "json", false, "print a list of findings as JSON, like --output json")
	return cmd
}

// doctorAddrs returns the socket of the configuration file's agent, unless the user has named an
// agent. Nil leaves the choice to the client. It leaves out the agent's TCP address, because an
// error about TLS or a token would hide what a starting agent says on the socket.
func doctorAddrs(cmd *cobra.Command, cfg *config.Config) []string {
	named := addrs(cmd)
	file := cmp.Or(cmd.Flag("config").Value.String(), os.Getenv("FRAMEDB_CONFIG"))
	if named != nil || os.Getenv(client.EnvAddr) != "" || file == "" {
		return named
	}

	if _, err := os.Stat(cfg.Socket); err != nil {
		return nil
	}
	return []string{"unix://" + cfg.Socket}
}

// authority returns the agent's TLS files, or else the command line's CA file.
func authority(cfg *config.Config) certs.Files {
	if cfg.TLSCertFile == "" {
		return certs.Files{CA: os.Getenv(client.EnvCACert)}
	}
	return config.TLSFiles(cfg)
}

// commandContext, addrs and wantsJSON read the command line's global flags.
func commandContext(cmd *cobra.Command) (context.Context, context.CancelFunc) {
	if d, err := cmd.Flags().GetDuration("timeout"); err == nil && d > 0 {
		return context.WithTimeout(cmd.Context(), d)
	}
	return context.WithCancel(cmd.Context())
}

func addrs(cmd *cobra.Command) []string {
	if f := cmd.Flag("addr"); f != nil && f.Value.String() != "" {
		return strings.Split(f.Value.String(), ",")
	}
	return nil
}

func wantsJSON(cmd *cobra.Command) bool {
	f := cmd.Flag("output")
	return f != nil && f.Value.String() == "json"
}

func printFindings(out io.Writer, findings []doctor.Finding, asJSON bool) error {
	if asJSON {
		e := json.NewEncoder(out)
		e.SetEscapeHTML(false)
		e.SetIndent("", "  ")
		return e.Encode(findings)
	}
	t := tabwriter.NewWriter(out, 0, 8, 2, ' ', 0)
	for _, f := range findings {
		line := oneLine(f.What)
		if f.Remedy != "" {
			line += " → " + f.Remedy
		}
		fmt.Fprintf(t, "%s\t%s\t%s\n", f.Verdict, f.Check, line)
	}
	return t.Flush()
}

func oneLine(s string) string { return strings.Join(strings.Fields(s), " ") }

func verdict(findings []doctor.Finding) error {
	switch n := doctor.CountWrong(findings); n {
	case 0:
		return nil
	case 1:
		return errors.New("found 1 problem")
	default:
		return fmt.Errorf("found %d problems", n)
	}
}
