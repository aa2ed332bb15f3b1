# The programs of `make image` on Debian, for machines that have Docker but no Go.
#   docker build -f deploy/Dockerfile --build-arg VERSION=v1.2.3 -t framedb:v1.2.3 .
FROM golang:1.27 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION
RUN deploy/build.sh "${VERSION:-$(deploy/version.sh)}" /out/usr/bin/framedb

# On Kubernetes, the database of each bucket, and each member of three copies, runs in an agent's pod.
FROM debian:12-slim AS mariadb
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates galera-4 mariadb-server-core && rm -rf /var/lib/apt/lists/*

# --target video adds ffmpeg, for agents that decode cameras.
FROM mariadb AS video
RUN apt-get update && apt-get install -y --no-install-recommends ffmpeg && rm -rf /var/lib/apt/lists/*
COPY --from=build /out/ /
USER 65532:65532
ENTRYPOINT ["/usr/bin/framedb"]

# --target standalone adds Redis, for one agent that runs it itself; see compose.yaml.
FROM video AS standalone
USER root
RUN apt-get update && apt-get install -y --no-install-recommends redis-server && rm -rf /var/lib/apt/lists/*
RUN install -d -o 65532 -g 65532 /var/lib/framedb /run/framedb
USER 65532:65532
# A new container has another host name and address, but must be the same node.
ENV FRAMEDB_NODE_NAME=framedb FRAMEDB_NODE_TAG=node-1 FRAMEDB_ADVERTISE=127.0.0.1
ENV FRAMEDB_SOCKET=/var/lib/framedb/agent.sock FRAMEDB_STOP_PROCESSES_ON_EXIT=true
VOLUME /var/lib/framedb
EXPOSE 5000 5003
CMD ["agent"]

FROM mariadb
COPY --from=build /out/ /
# Only the DaemonSets override the user, because the kubelet creates host directories for root.
USER 65532:65532
ENTRYPOINT ["/usr/bin/framedb"]
