package storage

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/textfile"
	"github.com/framedb/framedb/internal/lib/units"
	"github.com/framedb/framedb/internal/lib/yamlfile"
)

// storageFlags are the flags that storage create and update share.
type storageFlags struct {
	size, parameters string
	caFile           string
	pods             string
	addresses        string
	external         wire.ExternalStorage
	exclusive        bool
	copies           int
	backup           wire.BackupPlan
	noBackup         bool
	wait             time.Duration
}

func (fl *storageFlags) add(cmd *cobra.Command) {
	f := cmd.Flags()
	f.StringVar(&fl.size, "size", "", "size of each TiKV's volume, such as 10Gi; before it is full, the oldest recordings are deleted and status warns (default "+wire.DefaultStorageSize+")")
	command.MarkSize(f, "size")
	f.StringVar(&fl.parameters, "parameters", "", `database parameters: {"pd": {...}, "tikv": {...}, "tidb": {...}}, or @FILE with that`)
	f.StringVar(&fl.pods, "kubernetes", "", "tolerations and resources of the pods as YAML or JSON, or @FILE with that; {} removes them")
	f.BoolVar(&fl.exclusive, "exclusive", false, "no other program writes into data_table: treat any mismatch as corruption")
	fl.addShared(cmd)
}

// addShared adds the flags that buckets have too.
func (fl *storageFlags) addShared(cmd *cobra.Command) {
	f := cmd.Flags()
	f.IntVar(&fl.copies, "copies", 0, "3 keeps its data on three nodes of the tag, so that it survives the loss of one (default: one copy)")
	f.StringVar(&fl.addresses, "external", "", "host:port of a TiDB or MySQL server that exists already, which FrameDB never stops; separate the nodes of one database by commas")
	f.StringVar(&fl.external.User, "external-user", "", "user at that server (default "+wire.DefaultStorageUser+")")
	f.StringVar(&fl.external.Database, "external-database", "", "database at that server (default "+wire.DefaultDatabase+"; for a bucket, framedb_NAME_IDENTITY)")
	f.BoolVar(&fl.external.TLS, "external-tls", false, "connect to that server by TLS")
	f.StringVar(&fl.caFile, "external-ca", "", "PEM file with the authority of that server's certificate; implies --external-tls")
	f.StringVar(&fl.backup.Schedule, "backup", "", `when to back it up: a cron line in UTC, or "@every 6h", "@daily" and the like`)
	f.StringVar(&fl.backup.Target, "backup-target", "", "a backup target from the agents' configuration")
	f.IntVar(&fl.backup.Keep, "backup-keep", 0, "how many backups to keep (default: all)")
	f.DurationVar(&fl.wait, "wait", command.DefaultWait, "how long to wait until it is ready")
}

// update converts the flags into a request.
func (fl *storageFlags) update(cmd *cobra.Command) (u wire.UpdateStorage, err error) {
	given := cmd.Flags().Changed
	u.Copies = fl.copies
	if given("size") {
		u.StorageSize = new(yamlfile.WithUnit(units.Quantity(fl.size)))
	}
	if given("exclusive") {
		u.Exclusive = &fl.exclusive
	}
	switch external := given("external-user") || given("external-database") || given("external-tls") || given("external-ca"); {
	case given("external"):
		fl.external.Address, fl.external.Fallbacks, _ = strings.Cut(fl.addresses, ",")
		u.External = &fl.external
		if given("external-ca") {
			ca, err := textfile.Read(fl.caFile)
			if err != nil || len(ca) == 0 {
				return u, command.Usagef(cmd, "--external-ca %s: give a readable PEM file", command.Quoted(fl.caFile))
			}
			fl.external.TLS, fl.external.CA = true, string(ca)
		}
	case external:
		return u, command.Usagef(cmd, "give --external host:port, too")
	}
	switch {
	case fl.noBackup && given("backup"):
		return u, command.Usagef(cmd, "give --backup or --no-backup")
	case fl.backup.Schedule != "" && fl.backup.Target == "":
		return u, command.Usagef(cmd, "--backup needs --backup-target, with a name from the agents' setting backup_targets")
	case fl.noBackup:
		u.Backup = &wire.BackupPlan{}
	case given("backup") || given("backup-target") || given("backup-keep"):
		if fl.backup.Target, err = absoluteTarget(fl.backup.Target); err != nil {
			return u, err
		}
		u.Backup = &fl.backup
	}
	if given("kubernetes") {
		if u.Kubernetes, err = readStoragePods(cmd, fl.pods); err != nil {
			return u, err
		}
	}
	if given("parameters") {
		u.Parameters, err = readParameters(cmd, fl.parameters)
	}
	return u, err
}

// inlineOrFile returns a flag's value, or the text of the file that it names as @FILE.
func inlineOrFile(value string) ([]byte, error) {
	if name, file := strings.CutPrefix(value, "@"); file {
		return textfile.Read(name)
	}
	return []byte(value), nil
}

func readStoragePods(cmd *cobra.Command, value string) (*wire.StoragePods, error) {
	text, err := inlineOrFile(value)
	if err != nil {
		return nil, err
	}
	pods := new(wire.StoragePods)
	if _, err := yamlfile.Decode(text, pods); err != nil {
		return nil, command.Usagef(cmd, "--kubernetes: %v", err)
	}
	return pods, nil
}

func readParameters(cmd *cobra.Command, value string) (*wire.StorageParameters, error) {
	text, err := inlineOrFile(value)
	if err != nil {
		return nil, err
	}
	p := new(wire.StorageParameters)
	d := json.NewDecoder(bytes.NewReader(text))
	d.DisallowUnknownFields()
	err = d.Decode(p)
	if err == nil && d.More() {
		err = errors.New("unexpected data after the value")
	}
	if err != nil {
		return nil, command.Usagef(cmd, `--parameters: give {"pd": {...}, "tikv": {...}, "tidb": {...}}: %v`, err)
	}
	return p, nil
}

// replicaFlags adds the flags for the number of servers of each kind.
func replicaFlags(cmd *cobra.Command, r *wire.StorageReplicas, absent string) {
	cmd.Flags().IntVar(&r.PD, "pd", 0, "PD servers, which track where data is stored (default: "+absent+")")
	cmd.Flags().IntVar(&r.TiKV, "tikv", 0, "TiKV servers, which keep data (default: "+absent+")")
	cmd.Flags().IntVar(&r.TiDB, "tidb", 0, "TiDB servers, which speak MySQL's protocol (default: "+absent+")")
}

func storageCreate(a *command.App) *cobra.Command {
	var o storageFlags
	var replicas wire.StorageReplicas
	var tag, passwordFile string
	cmd := &cobra.Command{
		Use:   "create ID",
		Short: "Create a persistent instance and wait until it is ready",
		Long: `Create a persistent instance whose objects are rows, which programs can read by SQL.
For files and recordings, use framedb bucket create instead.

It runs on TiDB on Kubernetes, and by default on MariaDB elsewhere. With
--copies 3, it always runs on MariaDB. The ENGINE column shows which.

With several --external addresses, one fails if it refuses the login, takes more than 3s,
is read-only, or is a Galera node that is not synced. FrameDB does not move back. On an
external TiDB, grant the user CONFIG, so that FrameDB refuses puts before TiKV is full.

Without --node-tag it goes to the first tag of the agent's node. Without
--password-file it has the deployment's password. If --wait expires, the creation
continues and the exit code is 5. On Kubernetes, a TiDB instance also has its password
in a Secret of its name, in storage_namespace.`,
		Example: "  framedb storage create rows --node-tag site --copies 3\n  framedb storage create rows --node-tag node-1 --size 100Gi --tikv 3\n  framedb storage create rows --external db1:4000,db2:4000,db3:4000 --password-file secret",
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			create := wire.CreateStorage{ID: wire.FrameDBID(args[0]), StorageSpec: wire.StorageSpec{NodeTag: wire.NodeTag(tag), Replicas: replicas, Copies: o.copies}}
			if passwordFile != "" {
				password, err := readPassword(s.Cmd, passwordFile)
				if err != nil {
					return err
				}
				create.Password = password
			}
			return createStorage(ctx, s, create, &o)
		}),
	}
	cmd.Flags().StringVar(&tag, "node-tag", "", "run it on the node with this tag")
	cmd.Flags().StringVar(&passwordFile, "password-file", "", "a file with its password, - for stdin (default: the deployment's)")
	o.add(cmd)
	replicaFlags(cmd, &replicas, "1")
	cmd.Flag("pd").Usage = "PD servers, which track where data is stored (default: 1, or 3 from --tikv 3 on)"
	command.Must(cmd.RegisterFlagCompletionFunc("node-tag", a.CompleteTags))
	return cmd
}

func createStorage(ctx context.Context, s *command.Session, create wire.CreateStorage, o *storageFlags) error {
	u, err := o.update(s.Cmd)
	if err != nil {
		return err
	}
	create.StorageSize, create.Exclusive, create.External, create.Backup = yamlfile.WithUnit(units.Quantity(o.size)), o.exclusive, u.External, u.Backup
	if u.Parameters != nil {
		create.Parameters = *u.Parameters
	}
	if u.Kubernetes != nil {
		create.Kubernetes = *u.Kubernetes
	}
	if create.NodeTag == "" {
		if create.NodeTag, err = s.OwnTag(ctx); err != nil {
			return err
		}
	}
	p, err := s.Client.CreateStorage(ctx, create, 0)
	if err != nil {
		return err
	}
	return printStored(ctx, s, "creating", p, o.wait)
}

// printStored waits until the instance matches its spec, and prints it.
func printStored(ctx context.Context, s *command.Session, verb string, p wire.PersistentInstance, wait time.Duration) error {
	bar := s.Progress(verb + " " + string(p.ID))
	p, err := command.Await(ctx, s.Client, wire.TablePersistent, p, command.StorageState, wait, func(p *wire.PersistentInstance) {
		ready, wanted := countServers(p)
		note := "servers ready"
		if p.Status.Reason != "" {
			note += ": " + p.Status.Reason
		}
		bar.Set(ready, wanted, note)
	})
	bar.Finish()
	if err != nil && !errors.Is(err, command.ErrNotYet) {
		return err
	}
	printed := s.Print(p, func() { storageTable(s, "STORAGE", []wire.PersistentInstance{p}) })
	if note := oneCopyNote(&p); note != "" {
		s.Note("%s", note)
	}
	return errors.Join(err, printed)
}

func storageUpdate(a *command.App) *cobra.Command {
	var o storageFlags
	cmd := &cobra.Command{
		Use:   "update ID",
		Short: "Change the settings of a persistent instance",
		Long: `Change the settings of a persistent instance; omitted settings are unchanged.
Parameters for a kind of server replace its previous ones; {} removes them.

New parameters restart the database, and three copies one at a time. MariaDB takes them
under the key tidb. It accepts 3,000 connections; for more, raise max_connections and
max_prepared_stmt_count. --external keeps the user, the database and TLS, unless you give
their flags.`,
		Example:           "  framedb storage update rows --size 200Gi\n  framedb storage update rows --backup '0 3 * * *' --backup-target s3 --backup-keep 7",
		ValidArgsFunction: a.CompleteStorage(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			u, err := o.update(s.Cmd)
			if err != nil {
				return err
			}
			if u == (wire.UpdateStorage{}) {
				return command.Usagef(s.Cmd, "give at least one setting to change")
			}
			if u.External != nil {
				old, err := s.Client.PersistentInstance(ctx, wire.FrameDBID(args[0]))
				if err != nil {
					return err
				}
				keepConnection(s.Cmd, u.External, &old)
			}
			return updateStorage(ctx, s, "changing", args[0], u, o.wait)
		}),
	}
	o.add(cmd)
	cmd.Flags().BoolVar(&o.noBackup, "no-backup", false, "stop scheduled backups; existing ones are kept")
	return cmd
}

// keepConnection fills in the settings of an external database whose flags were left out, because the API replaces
// them all. Otherwise new addresses would switch TLS off, or lead to another database.
func keepConnection(cmd *cobra.Command, external *wire.ExternalStorage, old *wire.PersistentInstance) {
	if old.External == nil { // the API refuses the change
		return
	}

	given := cmd.Flags().Changed
	if !given("external-user") {
		external.User = old.External.User
	}

	// The API keeps a bucket's database. It refuses to share the default one only if that is not named.
	if !given("external-database") && !old.Layout().IsBucket() && old.External.Database != wire.DefaultDatabase {
		external.Database = old.External.Database
	}

	if !given("external-tls") && !given("external-ca") {
		external.TLS = old.External.TLS
	}
	if external.TLS && !given("external-ca") {
		external.CA = old.External.CA
	}
}

func updateStorage(ctx context.Context, s *command.Session, verb, id string, u wire.UpdateStorage, wait time.Duration) error {
	p, err := s.Client.UpdateStorage(ctx, wire.FrameDBID(id), u, 0)
	if err != nil {
		return err
	}

	if p.Layout().IsBucket() && u.StorageSize != nil {
		s.Note("warning: %s is a bucket, so this sets only the size of its database's volumes on Kubernetes. "+
			"To limit its objects, run framedb bucket update %[1]s --size %s", id, *u.StorageSize)
	}
	return printStored(ctx, s, verb, p, wait)
}

func storageScale(a *command.App) *cobra.Command {
	var replicas wire.StorageReplicas
	var wait time.Duration
	cmd := &cobra.Command{
		Use:               "scale ID --pd N --tikv N --tidb N",
		Short:             "Change how many servers of each kind a persistent instance has",
		ValidArgsFunction: a.CompleteStorage(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			for _, f := range []struct {
				name string
				n    int
			}{{"pd", replicas.PD}, {"tikv", replicas.TiKV}, {"tidb", replicas.TiDB}} {
				if s.Cmd.Flags().Changed(f.name) && f.n < 1 {
					return command.Usagef(s.Cmd, "--%s %d: give 1 to %d", f.name, f.n, wire.MaxStorageReplicas)
				}
			}
			if replicas == (wire.StorageReplicas{}) {
				return command.Usagef(s.Cmd, "give at least one of --pd, --tikv and --tidb")
			}
			return updateStorage(ctx, s, "scaling", args[0], wire.UpdateStorage{Replicas: &replicas}, wait)
		}),
	}
	replicaFlags(cmd, &replicas, "unchanged")
	cmd.Flags().DurationVar(&wait, "wait", command.DefaultWait, "how long to wait until it is done")
	return cmd
}

func storagePassword(a *command.App) *cobra.Command {
	var file string
	var deployment bool
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "password ID --file FILE | --deployment",
		Short: "Change the password of a persistent instance",
		Long: `Change the password of a persistent instance to the content of a file, - for stdin,
or to the deployment's. The previous password stops working.`,
		Example:           "  openssl rand -hex 16 | framedb storage password archive --file -",
		ValidArgsFunction: a.CompleteStorage(1),
		RunE: a.Run(func(ctx context.Context, s *command.Session, args []string) error {
			if deployment == (file != "") {
				return command.Usagef(s.Cmd, "give --file FILE or --deployment")
			}
			password := ""
			if !deployment {
				var err error
				if password, err = readPassword(s.Cmd, file); err != nil {
					return err
				}
			}
			return updateStorage(ctx, s, "changing", args[0], wire.UpdateStorage{Password: &password}, wait)
		}),
	}
	cmd.Flags().StringVar(&file, "file", "", "a file with the password, - for stdin")
	cmd.Flags().BoolVar(&deployment, "deployment", false, "use the deployment's password")
	cmd.Flags().DurationVar(&wait, "wait", command.DefaultWait, "how long to wait until it is done")
	return cmd
}

// readPassword reads a file and strips the final line break. It rejects an empty password,
// which the API would take to mean the deployment's.
func readPassword(cmd *cobra.Command, name string) (string, error) {
	data, err := command.ReadInput(cmd.InOrStdin(), name, 4*wire.MaxPassword) // room for UTF-16
	if err != nil {
		return "", err
	}
	password := strings.TrimSuffix(strings.TrimSuffix(string(textfile.Decode(data)), "\n"), "\r")
	if password == "" {
		return "", command.Usagef(cmd, "%s is empty: give a password", name)
	}
	if err := wire.ValidatePassword(password); err != nil {
		return "", fmt.Errorf("%s: %w", name, err)
	}
	return password, nil
}

// withUnstoredForInstances follows an action that removes the instances in its arguments with NoteUnstored.
func withUnstoredForInstances(run command.Action) command.Action {
	return func(ctx context.Context, s *command.Session, args []string) error {
		err := run(ctx, s, args)
		s.NoteUnstored(ctx, func(w wire.WaitingSegments) bool {
			return w.Stranded && slices.ContainsFunc(args, func(id string) bool { return isOrIsMemberOf(id, w.Instance) })
		})
		return err
	}
}

// isOrIsMemberOf goes by the name, because the instance is gone.
func isOrIsMemberOf(id string, name wire.FrameDBID) bool {
	return id == string(name) || strings.HasPrefix(id, string(name)+"-")
}

func removeStorage(ctx context.Context, c *client.Client, id string, wait time.Duration) (command.RemoveOutput, error) {
	if _, err := c.RemoveStorage(ctx, wire.FrameDBID(id), wait); err != nil && !errors.Is(err, wire.ErrTimeout) {
		return command.RemoveOutput{}, err
	}
	left, err := c.PersistentInstance(ctx, wire.FrameDBID(id))
	state, err := command.RemovalState("storage", id, left.Status.Phase, err)
	return command.RemoveOutput{ID: wire.FrameDBID(id), State: state}, err
}
