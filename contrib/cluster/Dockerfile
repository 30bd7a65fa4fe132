# A replacement for Consul's image: commands, variables (CONSUL_LOCAL_CONFIG, CONSUL_BIND_INTERFACE, CONSUL_CLIENT_INTERFACE)
# and mounts (/consul/config, /consul/data) work the same. See contrib/docs/integrate/containers.md.
#
#   docker build -f contrib/cluster/Dockerfile -t muster .      # from the top of the tree
#   docker run --rm -p 127.0.0.1:8600:8600/udp -p 127.0.0.1:8500:8500 muster   # a server that keeps everything in memory
#
# To record the commit, and the version of its tag, in the binary: --build-arg SOURCE="$(git log -1 --format='%H %cI %D')"
# Other base images: --build-arg GO_IMAGE=... --build-arg BASE_IMAGE=...
ARG GO_IMAGE=golang:1.27-alpine
ARG BASE_IMAGE=alpine:3.22

# contrib/package/push-image.sh replaces this stage with the program of a release.
FROM ${GO_IMAGE} AS build
WORKDIR /src
COPY go.mod go.sum ./
RUN go mod download
COPY . .
ARG SOURCE=""
RUN CGO_ENABLED=0 go build -trimpath -gcflags=all=-dwarf=false -ldflags "-s -w -X 'main.source=${SOURCE}'" -o /out/ ./cmd/muster ./contrib/example/backend

# The web service of compose.yaml.
FROM scratch AS web
COPY --from=build /out/backend /backend
USER 65534:65534
ENTRYPOINT ["/backend"]
CMD ["0.0.0.0:8080"]

FROM ${BASE_IMAGE} AS muster
# Health checks in compose files call curl and jq. A copy of libcap's capsh lets the agent bind ports below 1024. The
# capability is not on muster itself, because that file could then not start where all capabilities are dropped.
# tini waits for the orphans of script checks; see entrypoint.sh.
ARG PACKAGES="curl jq libcap tini"
RUN if [ -n "$PACKAGES" ] && command -v apk; then apk add --no-cache $PACKAGES; fi \
 && if capsh=$(command -v capsh); then \
      mkdir -p /usr/local/libexec && cp "$capsh" /usr/local/libexec/capsh && setcap cap_net_bind_service=ep /usr/local/libexec/capsh; fi
RUN adduser -S -D -H -u 8600 -G nogroup muster \
 && mkdir -p /etc/muster.d /var/lib/muster /consul/config /consul/data \
 && chown muster:nogroup /var/lib/muster /consul /consul/config /consul/data && chmod 700 /var/lib/muster /consul/data \
 && ln -s muster /usr/local/bin/consul \
 && for dir in /var/lib/muster /consul/data /consul/data/muster; do \
      file=/usr/share/muster/state$dir.json && mkdir -p "${file%/*}" && echo "{\"data_dir\": \"$dir\"}" >"$file" || exit; done
COPY contrib/package/service.json /usr/share/muster/service.json
COPY contrib/cluster/entrypoint.sh /usr/local/bin/entrypoint.sh
COPY --from=build /out/muster /usr/local/bin/muster
# Numeric, because Kubernetes cannot tell whether a user name is root.
USER 8600
VOLUME /var/lib/muster
# server, LAN gossip, WAN gossip, HTTP, DNS
EXPOSE 8300/tcp 8301/tcp 8301/udp 8302/tcp 8302/udp 8500/tcp 8600/tcp 8600/udp
# The health check uses this socket, so it does not depend on the HTTP port. Every user can write to /dev/shm, even
# if the container is read-only.
ENV MUSTER_CONTROL_SOCKET=/dev/shm/muster-control.sock
# The commands know by this that they run in the image, and look there for the files of an enrolment.
ENV MUSTER_IMAGE_STATE=/var/lib/muster
# Tests wait for "Consul agent running!" or "Synced node info" in the log.
ENV MUSTER_CONSUL_LINES=1
HEALTHCHECK --interval=5s --timeout=2s --start-period=30s CMD ["muster", "ready", "-current-settings"]
ENTRYPOINT ["entrypoint.sh"]
