# The image of `make image`, for machines that have Docker but no Go.
#   docker build -f deploy/Dockerfile --build-arg VERSION=v1.2.3 -t framedb:v1.2.3 .
FROM golang:1.26 AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG VERSION=dev
RUN deploy/build.sh "${VERSION}" /out/usr/bin/framedb

# --target video adds ffmpeg, for agents that decode cameras.
FROM debian:12-slim AS video
RUN apt-get update && apt-get install -y --no-install-recommends ca-certificates ffmpeg && rm -rf /var/lib/apt/lists/*
COPY --from=build /out/ /
USER 65532:65532
ENTRYPOINT ["/usr/bin/framedb"]

FROM scratch
COPY --from=build /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY --from=build /out/ /
ENV PATH=/usr/bin
# Only the DaemonSets override the user, because the kubelet creates host directories for root.
USER 65532:65532
ENTRYPOINT ["/usr/bin/framedb"]
