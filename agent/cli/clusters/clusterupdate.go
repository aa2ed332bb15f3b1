package clusters

import (
	"context"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
	"github.com/framedb/framedb/internal/lib/yamlfile"
)

// settings are the flags --set, --unset and --file.
type settings struct {
	set, unset []string
	file       string
}

func (st *settings) addSet(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&st.file, "file", "f", "", "YAML or JSON file with settings as the API names them, such as kubernetes; flags override it")
	cmd.Flags().StringArrayVar(&st.set, "set", nil, "PARAMETER=VALUE of redis.conf, such as maxmemory-policy=allkeys-lru or hz=20 (repeatable)")
	command.Must(cmd.RegisterFlagCompletionFunc("set", func(_ *cobra.Command, _ []string, toComplete string) ([]cobra.Completion, cobra.ShellCompDirective) {
		var fit []cobra.Completion
		for _, name := range wire.SettableParameters() {
			if strings.HasPrefix(name, toComplete) {
				fit = append(fit, name+"=")
			}
		}
		return fit, cobra.ShellCompDirectiveNoFileComp | cobra.ShellCompDirectiveNoSpace
	}))
}

// update converts --set and --unset into a request. Errors name the flag.
func (st *settings) update(cmd *cobra.Command) (wire.UpdateCluster, error) {
	requested := wire.RedisSettings{}
	for _, s := range st.set {
		name, value, found := strings.Cut(s, "=")
		if !found || name == "" {
			return wire.UpdateCluster{}, command.Usagef(cmd, "--set %s: give PARAMETER=VALUE", command.Quoted(s))
		}
		requested[name] = value
	}
	u, err := wire.RedisUpdate(requested)
	if err != nil {
		return u, command.Usagef(cmd, "--set %v", err)
	}
	for _, name := range st.unset {
		if _, both := requested[name]; both || name == "" {
			return u, command.Usagef(cmd, "--unset %s: give the name of a parameter that is not set", command.Quoted(name))
		}
		if u.Settings == nil {
			u.Settings = map[string]*string{}
		}
		u.Settings[name] = nil
	}
	return u, nil
}

// updateOptions are the flags of cluster update.
type updateOptions struct {
	settings
	metrics, backup   bool
	tls               bool
	recreateEmpty     bool
	maxMemory         command.ByteSize
	policy            string
	downAfter, failTO time.Duration
	parallelSyncs     int
	metadata          string
	wait              time.Duration
}

func clusterUpdate(a *command.App) *cobra.Command {
	var o updateOptions
	cmd := &cobra.Command{
		Use:   "update NAME",
		Short: "Change the settings of a cluster while it runs",
		Long: `Change the settings of a cluster while it runs; omitted settings are unchanged.

--set takes parameters of redis.conf, for all members. --unset stops managing a
parameter: members keep its current value until they restart.

The default --max-memory follows the memory of the node, or of the agent's container,
except on Kubernetes. A value that you have set stays.

--backup=false deletes the members' files. Without backup, FrameDB also deletes a dump.rdb
beside a running member, so take snapshots with redis-cli --rdb FILE, and not with SAVE.
To restore older files, stop all members, and replace the folder appendonlydir of each,
because the newest backup wins.`,
		Example:           "  framedb cluster update cameras --set maxmemory-policy=allkeys-lru --set hz=20\n  framedb cluster update cameras --max-memory 8GiB",
		Args:              cobra.ExactArgs(1),
		ValidArgsFunction: a.CompleteClusters(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			u, err := o.update(s.Cmd)
			if err != nil {
				return err
			}
			if reflect.ValueOf(u).IsZero() {
				return command.Usagef(s.Cmd, "give at least one setting to change")
			}
			cluster, err := s.Client.UpdateCluster(ctx, wire.ClusterName(args[0]), u, 0)
			if err != nil {
				return err
			}
			return printReached(ctx, s, "changing", cluster, o.wait)
		}),
	}
	f := cmd.Flags()
	o.addSet(cmd)
	f.StringSliceVar(&o.unset, "unset", nil, "parameters of redis.conf to stop managing")
	f.BoolVar(&o.metrics, "metrics", false, "export metrics of Redis")
	f.BoolVar(&o.backup, "backup", false, "keep an append-only file on disk")
	f.BoolVar(&o.recreateEmpty, "recreate-empty", false, "while its only node is down, let another node recreate it empty; for caches and cameras")
	f.BoolVar(&o.tls, "tls", false, "require TLS on the TCP ports of Redis and Sentinel; --tls=false switches it off")
	f.Var(&o.maxMemory, "max-memory", "memory limit of each member, such as 4GiB; 0 for none")
	f.StringVar(&o.policy, "max-memory-policy", "", "eviction policy of a full member: "+strings.Join(allowedMemoryPolicies(), ", "))
	f.DurationVar(&o.downAfter, "down-after", 0, "time without a reply after which a member is considered down")
	f.DurationVar(&o.failTO, "failover-timeout", 0, "Sentinel's failover-timeout")
	f.IntVar(&o.parallelSyncs, "parallel-syncs", 0, "replicas that copy from a new master at once")
	f.StringVar(&o.metadata, "metadata", "", "a JSON object to store with the cluster")
	f.DurationVar(&o.wait, "wait", command.DefaultWait, "how long to wait until it is done")
	command.Must(cmd.RegisterFlagCompletionFunc("max-memory-policy", cobra.FixedCompletions(allowedMemoryPolicies(), cobra.ShellCompDirectiveNoFileComp)))
	return cmd
}

// update converts the flags into a request. A dedicated flag takes precedence over --set.
func (o *updateOptions) update(cmd *cobra.Command) (wire.UpdateCluster, error) {
	u, err := o.settings.update(cmd)
	if err != nil {
		return u, err
	}
	downAfter, failTO, maxMemory := o.downAfter.Milliseconds(), o.failTO.Milliseconds(), int64(o.maxMemory)
	for name, apply := range map[string]func(){
		"metrics": func() { u.EnableMetrics = &o.metrics }, "backup": func() { u.Backup = &o.backup },
		"tls": func() { u.TLS = &o.tls }, "recreate-empty": func() { u.RecreateEmpty = &o.recreateEmpty },
		"max-memory": func() { u.MaxMemory = &maxMemory }, "max-memory-policy": func() { u.MaxMemoryPolicy = &o.policy },
		"down-after": func() { u.DownAfter = &downAfter }, "failover-timeout": func() { u.FailoverTimeout = &failTO },
		"parallel-syncs": func() { u.ParallelSyncs = &o.parallelSyncs }, "metadata": func() { u.Metadata = json.RawMessage(o.metadata) },
	} {
		if cmd.Flags().Changed(name) {
			apply()
		}
	}
	if len(u.Metadata) > 0 && !json.Valid(u.Metadata) {
		return u, command.Usagef(cmd, "--metadata is not a JSON object")
	}
	if o.file != "" {
		if u, err = readSettingsFile(o.file, u); err != nil {
			return u, command.Usagef(cmd, "--file %s: %v", o.file, err)
		}
	}
	return u, nil
}

// settingsLine formats settings as in "hz=20, timeout=5".
func settingsLine(s wire.RedisSettings) string {
	var parts []string
	for _, name := range wire.SettableParameters() {
		if value, set := s[name]; set {
			parts = append(parts, fmt.Sprintf("%s=%s", name, value))
		}
	}
	return strings.Join(parts, ", ")
}

// readSettingsFile returns the cluster settings in a file, overridden by flags.
func readSettingsFile(path string, flags wire.UpdateCluster) (u wire.UpdateCluster, err error) {
	text, err := textfile.Read(path)
	if err != nil {
		return u, err
	}
	if u, err = parseSettings(text); err != nil {
		return u, err
	}
	overrides, err := json.Marshal(flags) // omits the fields that are not set
	if err == nil {
		err = json.Unmarshal(overrides, &u)
	}
	return u, err
}

// parseSettings reads YAML or JSON, and refuses unknown fields.
func parseSettings(text []byte) (u wire.UpdateCluster, err error) {
	_, err = yamlfile.Decode(text, &u)
	return u, err
}

func kubernetesLine(k wire.KubernetesSpec) string {
	line, _ := json.Marshal(k) // cannot fail: k was decoded from JSON
	return string(line)
}
