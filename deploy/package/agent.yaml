# FrameDB's agent. `framedb agent --check --config /etc/framedb/agent.yaml` names what is
# wrong; docs/configuration.md has all keys. Restart the agent after a change: Redis goes on.
data_dir: /var/lib/framedb

# What programs and cameras call this node.
node_tag: [node-1]

# The REST API listens on this machine alone; "listen: :5000" lets others reach it. Only root and
# the user framedb need no token. Make one with `sudo framedb token create NAME --role ROLE`.
listen: 127.0.0.1:5000

# The S3 endpoint, for pandas, DuckDB, rclone and the AWS CLI. It uses the same tokens.
#s3_listen: 127.0.0.1:5003

# Buckets keep their files and their databases here. Give them a disk of their own, which
# the user framedb may write.
#bodies_dir: /data/framedb

# The directories that `framedb bucket link` may show. The user framedb must be able to read them.
#origins: [/mnt/nas]

# Where `framedb backup create` writes, such as a second disk. Prepare it with
# `framedb backup init /mnt/backup`. docs/backups.md also shows S3.
#backup_targets:
#- {name: second-disk, directory: /mnt/backup}

# The service does not have your shell's PATH. Name an ffmpeg that is not the system's.
#ffmpeg: /opt/ffmpeg/bin/ffmpeg

# Several servers: the address at which the others reach this one, and some of theirs.
# All need the same file /var/lib/framedb/secret: docs/operations/servers.md.
#advertise: 192.0.2.1
#join: [192.0.2.2:5002, 192.0.2.3:5002]
#expect: 3
