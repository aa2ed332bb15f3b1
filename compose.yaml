# One FrameDB with Redis, MariaDB and ffmpeg in one container. docs/install.md says how to make the token.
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
      - 127.0.0.1:5000:5000
    environment:
      FRAMEDB_API_TOKENS_FILE: /run/secrets/tokens
    secrets: [tokens]
    volumes:
      - data:/var/lib/framedb

secrets:
  tokens:
    file: .secrets/tokens

volumes:
  data:
