package memory

import (
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/internal/memory/redisinfo"
)

// parseInfo reads the text of Redis' INFO and the answer to CONFIG GET.
func parseInfo(text string, settings wire.RedisSettings) Info {
	fields := maps.Collect(redisinfo.All(text))
	number := func(name string) int64 {
		n, _ := strconv.ParseInt(fields[name], 10, 64)
		return n
	}
	info := Info{
		Role:    wire.RoleReplica,
		Follows: wire.Endpoint{Host: fields["master_host"], Port: int(number("master_port"))},
		LinkUp:  fields["master_link_status"] == "up",
		Syncing: number("master_sync_in_progress") != 0 || number("loading") != 0,
		Offset:  number("slave_repl_offset"),
		Settings: Settings{
			MaxMemory:  number("maxmemory"),
			Policy:     fields["maxmemory_policy"],
			AppendOnly: number("aof_enabled") != 0,
		},
		UsedMemory:   number("used_memory"),
		Clients:      number("connected_clients"),
		Keys:         keys(fields["db0"]),
		OpsPerSecond: number("instantaneous_ops_per_sec"),
	}
	info.loading = number("loading") != 0 && number("master_sync_in_progress") == 0
	info.linkDownFor = time.Duration(max(number("master_link_down_since_seconds"), 0)) * time.Second
	info.firstOwnOffset = number("second_repl_offset")
	info.awaitedCopies = countReplicas(fields, "wait_bgsave")
	info.sentToReplicas = fields["total_net_repl_output_bytes"]
	info.Origin = Origin{
		RunID: fields["run_id"], Uptime: time.Duration(number("uptime_in_seconds")) * time.Second,
		ReplID: fields["master_replid"], FormerReplID: fields["master_replid2"],
	}
	for _, name := range []string{"aof_last_write_status", "rdb_last_bgsave_status"} {
		if info.Settings.AppendOnly && fields[name] == "err" && info.Unsaved == "" {
			info.Unsaved = name
		}
	}
	info.changes = number("rdb_changes_since_last_save")
	info.backup = backupInfo{
		rewriting:  number("aof_rewrite_in_progress") != 0 || number("aof_rewrite_scheduled") != 0,
		failing:    number("aof_rewrite_scheduled") != 0 && fields["aof_last_bgrewrite_status"] == "err",
		fullCopies: number("sync_full"),
	}
	info.RefusedWrites, _ = strconv.ParseInt(strings.TrimPrefix(fields["errorstat_READONLY"], "count="), 10, 64)
	info.Settings.Priority, _ = strconv.Atoi(settings[priorityName])
	info.Settings.RefusesStale = settings[serveStaleName] == "no"
	info.Settings.Others = settings
	if fields["role"] == "master" {
		info.Role = wire.RoleMaster
		info.Offset = number("master_repl_offset")
		info.Online = countReplicas(fields, "online")
	}
	return info
}

// countReplicas counts a member's replicas in one state. INFO lists each replica in a field like
// "slave0:ip=10.0.0.2,port=6379,state=online,offset=42,lag=0".
func countReplicas(fields map[string]string, state string) int {
	count := 0
	for name, value := range fields {
		if strings.HasPrefix(name, "slave") && strings.Contains(value, ",state="+state+",") {
			count++
		}
	}
	return count
}

// keys takes the count out of "keys=12,expires=0,avg_ttl=0".
func keys(db string) int64 {
	_, rest, _ := strings.Cut(db, "keys=")
	count, _, _ := strings.Cut(rest, ",")
	n, _ := strconv.ParseInt(count, 10, 64)
	return n
}
