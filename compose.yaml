# One FrameDB with Redis, MariaDB and ffmpeg in one container. docs/install.md says how to get a token.
# If you set a memory limit, it covers all of these, and the shared memory.
services:
  framedb:
    build:
      context: .
      dockerfile: deploy/Dockerfile
      target: standalone
    restart: unless-stopped
    init: true
    read_only: true
    cap_drop: [ALL]
    # Leaves the agent time to drain its queues and to stop the servers.
    stop_grace_period: 90s
    ports:
      # Without the address, other machines reach it too. Tokens then need TLS or a trusted network.
      - 127.0.0.1:5000:5000 # the web UI and the REST API
      - 127.0.0.1:5003:5003 # S3
    environment:
      FRAMEDB_S3_LISTEN: :5003
      FRAMEDB_SOCKET: /run/framedb/agent.sock
    volumes:
      - data:/var/lib/framedb
      - socket:/run/framedb
    # For commands that you run in the container, such as `framedb demo`.
    tmpfs: [/tmp]
    # Healthy means that the agent has a leader. `framedb status --check` also checks the clusters.
    healthcheck:
      test: [CMD, framedb, node, list]
      interval: 10s
      timeout: 20s
      start_period: 5m

  # Your program goes here. Because of its profile, only `docker compose up -d app` starts it.
  app:
    profiles: [app]
    build:
      context: client/python
      dockerfile: examples/container/Dockerfile
    restart: unless-stopped
    init: true
    # The agent's own user needs no token on the socket.
    user: 65532:65532
    # Frames in shared memory and a bucket's files come through the socket. Use service:framedb for calls that need
    # Redis itself: push_sync, reads of keys that are not a frame's, Go's FrameDB.Cluster, `framedb frame rm`, and
    # `framedb frame put` with several sizes.
    network_mode: none
    cap_drop: [ALL]
    volumes:
      - socket:/run/framedb:ro
    depends_on:
      framedb: {condition: service_healthy}

volumes:
  data:
  socket:
