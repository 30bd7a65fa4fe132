# Three servers, and a client with a web service that it probes.
#
#   docker compose -f contrib/cluster/compose.yaml up --build
#
# with Docker Compose 2.23.1 or later (docker compose version); then, on this host:
#
#   dig @127.0.0.1 -p 8600 web.service.consul +short
#   curl -s 'http://127.0.0.1:8500/v1/health/service/web?passing'
#   docker compose -f contrib/cluster/compose.yaml exec client muster members
#   docker compose -f contrib/cluster/compose.yaml stop web       # web.service.consul is empty
#   docker compose -f contrib/cluster/compose.yaml kill server1   # everything still answers
#
# Gossip is not encrypted here: it does not leave the network of these containers.
# With several hosts set "encrypt", see contrib/docs/reference/by-hand.md.
name: muster

x-agent: &agent
  image: muster
  build:
    context: ../..
    dockerfile: contrib/cluster/Dockerfile
    target: muster
  restart: unless-stopped

# Node names are host names. "server" resolves to the addresses of all three servers.
x-server: &server
  <<: *agent
  command: [agent, -data-dir, /var/lib/muster, -server, -bootstrap-expect, "3", -retry-join, server]

services:
  server1:
    <<: *server
    hostname: server1
    networks: {default: {aliases: [server]}}
    volumes: [server1:/var/lib/muster]
  server2:
    <<: *server
    hostname: server2
    networks: {default: {aliases: [server]}}
    volumes: [server2:/var/lib/muster]
  server3:
    <<: *server
    hostname: server3
    networks: {default: {aliases: [server]}}
    volumes: [server3:/var/lib/muster]

  client:
    <<: *agent
    hostname: client
    command: [agent, -data-dir, /var/lib/muster, -config-dir, /etc/muster.d, -client, 0.0.0.0, -ui, -retry-join, server]
    ports:
      - 127.0.0.1:8500:8500
      - 127.0.0.1:8600:8600/tcp
      - 127.0.0.1:8600:8600/udp
    volumes: [client:/var/lib/muster]
    configs:
      - source: web
        target: /etc/muster.d/web.json

  # Shares the client's network namespace, and so its address and 127.0.0.1.
  web:
    image: muster-web
    build:
      context: ../..
      dockerfile: contrib/cluster/Dockerfile
      target: web
    network_mode: service:client
    restart: unless-stopped

configs:
  web:
    content: |
      {
        "service": {
          "name": "web",
          "port": 8080,
          "check": {"http": "http://127.0.0.1:8080/", "interval": "1s"},
        },
      }

volumes:
  server1:
  server2:
  server3:
  client:
