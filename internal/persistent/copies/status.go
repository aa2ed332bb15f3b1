package copies

import (
	"cmp"
	"fmt"

	"github.com/framedb/framedb/client/wire"
)

const noOtherDatabase = "No other member has a database"

// Status is what users see of a record.
type Status struct {
	// Address is that of the active member. It is empty until that member takes queries.
	Address string
	Members []wire.StorageMember
	// Reason says why the instance takes no queries, with the way out.
	Reason string
}

// Describe returns the status after a decision.
func Describe(id wire.FrameDBID, decision Decision, facts Facts) Status {
	d := decider{Record: decision.Record, Facts: facts}

	status := Status{Members: Members(id, d.Record, facts)}
	if active := d.Member(d.Active); active != nil {
		if report, _ := d.report(active); report.Open && report.Term == d.Term && d.HasClosedOthers(report) {
			status.Address = report.Address
		}
	}

	if !decision.HasPrimary {
		status.Reason = d.describeWait(id, decision.Wait)
	} else if alone := d.onlyConnected(); alone != nil && !d.Solo {
		status.Reason = d.describeAlone(id, alone)
	}
	return status
}

// Members describes each member of a record.
func Members(id wire.FrameDBID, record Record, facts Facts) (members []wire.StorageMember) {
	d := decider{Record: record, Facts: facts}
	for i := range d.Members {
		m := &d.Members[i]
		member := wire.StorageMember{
			Node: m.Node, Address: d.Reports[m.Node].Address, Active: m.Node == d.Active, MoveTo: m.MoveTo,
			Complete: d.isComplete(m), Synced: d.isSynced(m),
		}
		if !member.Complete {
			member.Reason, member.Command = d.describeMember(id, m)
		}
		members = append(members, member)
	}
	return members
}

// MoveCommand returns the command that replaces the member on a node.
func MoveCommand(id wire.FrameDBID, isBucket bool, from wire.NodeName) string {
	group := "storage"
	if isBucket {
		group = "bucket"
	}
	return fmt.Sprintf("framedb %s move %s --from %s", group, id, from)
}

// describeMember says what an incomplete member lacks. The command is empty if it needs no help.
func (d *decider) describeMember(id wire.FrameDBID, m *Member) (reason, command string) {
	move := MoveCommand(id, d.IsBucket, m.Node)
	report, answers := d.report(m)

	switch {
	case !d.Alive[m.Node] && m.Node == d.Active && !m.Away && d.syncedOthers(m.Node) > 0:
		return "its agent does not answer, but its server runs and stays active; to replace it, stop its mariadbd", ""
	case !d.Alive[m.Node] && len(d.freeFor(m)) > 0:
		return "its agent does not answer", move
	case !d.Alive[m.Node]:
		return "its agent does not answer, and no other node can take its copy", ""
	case !answers:
		return "it is starting or stopping", ""
	case report.State == Failed && m.Node == d.Origin && d.UUID == "":
		return report.Problem, ""
	case report.Damage != "" && (report.State != Failed || d.syncedOthers(m.Node) > 0):
		return d.describeDamage(id, m)
	case report.State == Failed:
		return report.Problem, move + " --to " + string(m.Node)
	case report.State == Recovering:
		return "it is recovering its database", ""
	case report.State == Stopped && d.lacksRoom(m):
		return "its disk lacks the room for a full copy: free space there, or give the tag another node", ""
	case report.State == Stopped && d.syncedOthers(m.Node) > 0 && d.lacksDonor(m):
		return "it needs a full copy, and " + cmp.Or(d.neededUpgrade(m), "waits for members whose pages are intact"), ""
	case report.State == Stopped:
		return cmp.Or(report.Problem, "it waits for its start"), ""
	case report.State == Running && (!report.Primary || m.Away):
		return "it does not reach the other members", ""
	case report.Uncopied != "":
		return fmt.Sprintf("Galera does not copy its table %s, whose engine is not InnoDB: create another instance, and copy with framedb object cp",
			report.Uncopied), ""
	case d.isSynced(m) && report.Files.IsLost:
		return report.Files.Lacks, move + " --to " + string(m.Node)
	case d.isSynced(m):
		return report.Files.Lacks, ""
	}
	return "it is catching up", ""
}

func (d *decider) describeWait(id wire.FrameDBID, wait Wait) string {
	lacks, _ := d.describeMember(id, d.Member(wait.Node))
	if report, _ := d.report(d.Member(wait.Node)); report.State == Stopped && wait.Cause != ForMember {
		lacks = "its database is not the one that it had"
	}
	if wait.Cause != ForMember && !d.hasDatabaseBeside(wait.Node) {
		return fmt.Sprintf("it waits for the member on %s: %s. %s, so bring its disk back, or remove the instance, create it again and restore a backup",
			wait.Node, lacks, noOtherDatabase)
	}

	force := fmt.Sprintf("run `%s --force`", MoveCommand(id, d.IsBucket, wait.Node))

	switch wait.Cause {
	case ForWriter:
		return fmt.Sprintf("it waits for the member on %s, which may be the only one with the last writes: %s. "+
			"If its disk is lost, %s, which gives up those writes", wait.Node, lacks, force)
	case ForSecond:
		return fmt.Sprintf("it waits for a second member, such as the one on %s: %s. If its disk is lost, %s", wait.Node, lacks, force)
	case ForAll:
		return fmt.Sprintf("it waits for the member on %s, because any may have the last writes after a recovery of Raft: %s. "+
			"If its disk is lost, %s, which gives up the writes that only it has", wait.Node, lacks, force)
	case ForLast:
		return fmt.Sprintf("it waits up to a minute for the member on %s, which then needs no full copy: %s", wait.Node, lacks)
	case ForNewerDisk:
		return fmt.Sprintf("its members have older disks, which lack acknowledged writes. Bring back a current disk, or %s, "+
			"which gives up those writes", force)
	}
	return fmt.Sprintf("it waits for the member on %s: %s", wait.Node, lacks)
}

// onlyConnected returns the member that Galera's primary component consists of, or nil if it has more that were synced.
func (d *decider) onlyConnected() (only *Member) {
	for i := range d.Members {
		if m := &d.Members[i]; !m.Away && m.Order.Action == Keep {
			if only != nil {
				return nil
			}
			only = m
		}
	}
	return only
}

func (d *decider) describeAlone(id wire.FrameDBID, alone *Member) string {
	reason := fmt.Sprintf("only the member on %s is complete, and it takes no queries without a second one", alone.Node)
	for i := range d.Members {
		m := &d.Members[i]
		if report, answers := d.report(m); m != alone && d.Alive[m.Node] && (!answers || report.State != Failed) {
			return reason // that one is being started
		} else if m != alone {
			reason = fmt.Sprintf("only the member on %s is complete. Bring back another, or run `%s --force` to go on with one copy",
				alone.Node, MoveCommand(id, d.IsBucket, m.Node))
		}
	}
	return reason
}
