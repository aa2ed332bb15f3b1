package process

import (
	"github.com/framedb/framedb/client/wire"
	"github.com/framedb/framedb/deploy"
	"github.com/framedb/framedb/deploy/redisacl"
	"github.com/framedb/framedb/deploy/redisconf"
)

// guardLag is how many seconds a master across nodes accepts writes without hearing from a
// replica. It is below the default down-after, so an isolated master stops before it has a
// successor.
const guardLag = 4

// commonConf begins a file with the directives that Redis and Sentinel share.
func commonConf(cfg *Config, s server, p redisacl.Passwords, spec *wire.ClusterSpec) *redisconf.File {
	f := new(redisconf.File)
	f.Set("bind", s.Host)
	cfg.listen(f, s, spec)
	f.Set("protected-mode", "yes")
	f.Set("requirepass", redisconf.Quoted(p.Admin[0]))
	if !isSinglePassword(p) {
		p.Logins().Configure(f, s.appRules())
	}
	if s.login.User != "" {
		f.Set("user", p.Logins().Alias(s.login.User)...)
	}
	f.Set("daemonize", "no")
	f.Set("supervised", "no")
	f.Set("dir", redisconf.Quoted(s.dir))
	f.Set("logfile", redisconf.Quoted(s.log()))
	// Keep the original command line. It names the configuration file, by which scan and
	// operators recognize the process.
	f.Set("set-proc-title", "no")
	return f
}

// redisConf is the configuration of a member. It is written afresh before each
// start, because Sentinel rewrites the file when it makes the member master or
// replica.
func redisConf(cfg *Config, p redisacl.Passwords, s server, spec *wire.ClusterSpec, boot deploy.Boot) []byte {
	f := commonConf(cfg, s, p, spec)
	f.Set("masterauth", redisconf.Quoted(cfg.Password))
	f.Set("unixsocket", redisconf.Quoted(s.socket))
	f.Set("unixsocketperm", 777)
	if s.login.Accepted {
		f.Set("masteruser", s.login.User)
	}
	if spec.AcrossNodes {
		f.Set("min-replicas-to-write", 1)
		f.Set("min-replicas-max-lag", guardLag)
	}
	if spec.AcrossNodes || (spec.Backup && cfg.Records != nil) {
		f.Set("replica-priority", 0) // Sentinel must not promote it until actors/memory sees that it has data
	}
	f.Frames(spec, redisconf.Buffers{Backlog: cfg.ReplBacklog, Replica: cfg.ReplicaBuffer})
	f.Set("replica-announce-ip", s.Host)
	f.Set("replica-announce-port", s.Port)
	if boot.ReplicaOf != nil {
		f.Set("replicaof", boot.ReplicaOf.Host, boot.ReplicaOf.Port)
	}
	return f.Bytes()
}
