package storage

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/framedb/framedb/agent/cli/command"
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/lib/findings"
	"github.com/framedb/framedb/internal/lib/naming"
)

func storageCommand(a *command.App) *cobra.Command {
	cmd := command.Group("storage", "Manage databases whose objects programs read by SQL",
		storageCreate(a), storageUpdate(a), storageScale(a), storageMove(a), storagePassword(a))
	cmd.Long = `To store files, use a bucket: see framedb bucket create.

These commands manage persistent instances. One of storage create keeps all bytes as rows,
so that your programs can read them by SQL. Its large objects cost several times the
processor time of a bucket's. list, info and update also cover the database of a bucket.`
	return cmd
}

func listStorage(ctx context.Context, s *command.Session, _ []string) error {
	all, err := s.Client.PersistentInstances(ctx)
	return s.Result(command.NotNil(all), err, func() { storageTable(s, "STORAGE", all) })
}

func showStorage(ctx context.Context, s *command.Session, args []string) error {
	p, err := s.Client.PersistentInstance(ctx, wire.FrameDBID(args[0]))
	return s.Result(p, err, func() { printStorage(s, &p) })
}

// MarkStale removes the good news that an unavailable owner has left behind.
func MarkStale(status *wire.StorageStatus) {
	if status.Phase == wire.PhaseReady {
		status.Phase, status.Reason = findings.PhaseUnknown, findings.NoAnswer(status.Owner)
	}
	status.Ready = wire.StorageReplicas{}
}

// PrintStatus prints the tables of framedb status: one of the buckets, and one of the other instances.
func PrintStatus(s *command.Session, all []wire.PersistentInstance) {
	groups := map[string][]wire.PersistentInstance{}
	for _, p := range all {
		groups[naming.Group(&p)] = append(groups[naming.Group(&p)], p)
	}

	for _, group := range slices.Sorted(maps.Keys(groups)) {
		instances := groups[group]
		fmt.Fprintln(s.Out)
		storageTable(s, strings.ToUpper(group), command.WorstFirst(instances, storageUrgency))
		s.NoteMore(len(instances), naming.List(&instances[0]))
	}
}

func storageTable(s *command.Session, heading string, all []wire.PersistentInstance) {
	t := command.NewTable(s.Out, heading, "NODE TAG", "PHASE", "ENGINE", "READY", "SIZE", "URL", "OWNER", "REASON")
	for i := range all {
		p := &all[i]
		t.Row(p.ID, p.NodeTag, p.Status.Phase, p.Status.Engine, readyServers(p), sizeOf(p), p.Status.URL, p.Status.Owner, s.Advice(p.Status.Reason))
	}
	t.Flush()
}

// sizeOf returns the size that limits an instance. A bucket's storage_size does not.
func sizeOf(p *wire.PersistentInstance) string {
	if p.Bodies == nil {
		return p.StorageSize
	}
	return command.JoinSet(" ", p.Bodies.Size, "(bucket)")
}

// readyServers returns "1/1 3/3 2/2" for PD, TiKV and TiDB, or one fraction for a single
// server. It returns "?" if the stored counts are stale.
func readyServers(p *wire.PersistentInstance) string {
	if p.Status.Phase == findings.PhaseUnknown {
		return "?"
	}

	have, want := p.Status.Ready, p.Replicas
	if p.Layout().HasCopies || isSingleServer(p) {
		ready, wanted := countServers(p)
		return fmt.Sprintf("%d/%d", ready, wanted)
	}
	return fmt.Sprintf("%d/%d %d/%d %d/%d", have.PD, want.PD, have.TiKV, want.TiKV, have.TiDB, want.TiDB)
}

// isSingleServer reports whether p is one server, regardless of the replicas in its spec.
// Only a tidb-server with its embedded store is ready without PD and TiKV.
func isSingleServer(p *wire.PersistentInstance) bool {
	have := p.Status.Ready
	embedded := p.Status.Phase == wire.PhaseReady && have.TiDB == 1 && have.PD+have.TiKV == 0
	return p.External != nil || notTiDB(p.Status.Engine) || embedded
}

// oneCopyNote says that p keeps one copy of its data, and that further servers in its spec have no
// effect. It returns "" if there is nothing to say, or the engine is not known yet.
func oneCopyNote(p *wire.PersistentInstance) string {
	asksForMore := max(p.Replicas.PD, p.Replicas.TiKV, p.Replicas.TiDB) > 1
	switch {
	case p.External != nil && asksForMore:
		return fmt.Sprintf("%s is on an external database, which decides how many copies there are; --pd, --tikv and --tidb have no effect", p.ID)
	case p.External != nil || p.Layout().HasCopies || !isSingleServer(p):
		return ""
	}

	note := fmt.Sprintf("%s is on one %s server, which keeps one copy of its data", p.ID, cmp.Or(p.Status.Engine, wire.EngineTiDB))
	if asksForMore {
		note += "; --pd, --tikv and --tidb take effect only on Kubernetes. " + findings.ThreeCopies
	}
	return note
}

func countServers(p *wire.PersistentInstance) (ready, wanted int) {
	if p.Layout().HasCopies {
		return p.Status.CompleteCopies, p.Copies
	}

	have, want := p.Status.Ready, p.Replicas
	if isSingleServer(p) {
		return min(1, have.PD+have.TiKV+have.TiDB), 1
	}
	return have.PD + have.TiKV + have.TiDB, want.PD + want.TiKV + want.TiDB
}

func storageUrgency(p *wire.PersistentInstance) int {
	return slices.Index([]wire.Phase{wire.PhaseReady, wire.PhaseRemoving, wire.PhaseCreating, findings.PhaseUnknown, wire.PhaseDegraded}, p.Status.Phase)
}

func printStorage(s *command.Session, p *wire.PersistentInstance) {
	t := command.NewTable(s.Out)
	t.Row("FrameDB", p.ID)
	t.Row("Node tag", p.NodeTag)
	t.Row("Phase", p.Status.Phase)
	if p.Status.Reason != "" {
		t.Row("Reason", s.Advice(p.Status.Reason))
	}
	t.Row("Engine", engineLine(&p.Status))
	t.Row("URL", p.Status.URL)
	t.Row("Socket", p.Status.Socket)
	if p.External != nil {
		t.Row("External", fmt.Sprintf("%s, user %s, database %s", strings.Join(p.External.Addresses(), ","), p.External.User, p.External.Database))
		if p.Status.AddressReason != "" {
			t.Row("Down", p.Status.AddressReason)
		}
	} else if p.Layout().HasCopies {
		t.Row("Copies", readyServers(p))
		if !p.Layout().IsBucket() {
			t.Row("Size", p.StorageSize)
		}
	} else {
		t.Row("Servers", fmt.Sprintf("%d PD, %d TiKV, %d TiDB requested; ready %s", p.Replicas.PD, p.Replicas.TiKV, p.Replicas.TiDB, readyServers(p)))
		if !p.Layout().IsBucket() {
			t.Row("Size", p.StorageSize+" per TiKV")
		}
	}
	if p.Bodies != nil {
		t.Row("Bucket", "its large objects are files "+placeOfBodies(p))
		t.Row("Set", p.Bodies.Set)
		t.Row("Size", cmp.Or(p.Bodies.Size, "no limit"))
	}
	for _, part := range []struct {
		name string
		text []byte
	}{{"PD", p.Parameters.PD}, {"TiKV", p.Parameters.TiKV}, {"TiDB", p.Parameters.TiDB}} {
		if len(part.text) > 0 {
			t.Row(part.name+" parameters", string(part.text))
		}
	}
	t.Row("Exclusive", command.OnOff(p.Exclusive))
	t.Row("Backup", backupLine(p))
	t.Row("Owner", p.Status.Owner)
	if !p.Layout().IsBucket() {
		t.Row("Password", "never shown; framedb storage password sets it, /v1/credentials on the agent's socket returns it")
	} else {
		t.Row("Password", "never shown; only agents open a bucket's database")
	}
	t.Flush()

	if len(p.Members) > 0 {
		fmt.Fprintln(s.Out)
		printMembers(s, p)
	}
}

// engineLine names the engine and points out if it is not TiDB.
func engineLine(st *wire.StorageStatus) string {
	line := strings.TrimSpace(string(st.Engine) + " " + st.Version)
	if notTiDB(st.Engine) && st.Engine != wire.EngineSQLite {
		line += ", which speaks TiDB's protocol but is not TiDB"
	}
	return line
}

func notTiDB(e wire.Engine) bool { return e != "" && e != wire.EngineTiDB }

func backupLine(p *wire.PersistentInstance) string {
	line := "off"
	if b := p.Backup; b != nil {
		line = fmt.Sprintf("%s to %s, all are kept", b.Schedule, b.Target)
		if b.Keep > 0 {
			line = fmt.Sprintf("%s to %s, %d are kept", b.Schedule, b.Target, b.Keep)
		}
	}
	if p.Status.LastBackup != "" {
		line += fmt.Sprintf("; last %s at %s", p.Status.LastBackup, p.Status.LastBackupAt.Format(time.RFC3339))
	}
	if p.Status.BackupReason != "" {
		line += "; " + p.Status.BackupReason
	}
	return line
}
