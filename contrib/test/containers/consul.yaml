# A typical compose file for Consul's image. Only the image name is changed.
name: former-consul

x-server: &server
  image: muster
  command: agent -server -bootstrap-expect=3 -retry-join=servers -bind=0.0.0.0 -client=0.0.0.0 -ui -protocol=3 -disable-host-node-id -hcl 'ports { grpc = -1 }'
  environment:
    CONSUL_LOCAL_CONFIG: '{"datacenter": "east", "skip_leave_on_interrupt": true}'

services:
  server1:
    <<: *server
    hostname: server1
    networks: {default: {aliases: [servers]}}
    volumes: [server1:/consul/data]
  server2:
    <<: *server
    hostname: server2
    networks: {default: {aliases: [servers]}}
    volumes: [server2:/consul/data]
  server3:
    <<: *server
    hostname: server3
    networks: {default: {aliases: [servers]}}
    volumes: [server3:/consul/data]

  client:
    image: muster
    hostname: client
    command: ["consul", "agent", "-retry-join=servers", "-config-format=json"]
    environment:
      CONSUL_BIND_INTERFACE: eth0
      CONSUL_CLIENT_INTERFACE: eth0
      CONSUL_LOCAL_CONFIG: '{"datacenter": "east", "leave_on_terminate": ${LEAVE:-false}}'
    read_only: true
    volumes:
      - client:/consul/data
      - ./config:/consul/config:ro

networks:
  default:
    ipam: {config: [{subnet: "${SUBNET}"}]}

volumes: {server1: , server2: , server3: , client: }
