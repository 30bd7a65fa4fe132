# Three clusters, each founded as compose files for Consul do it.
name: founding

services:
  # Only the first server has the number.
  first:
    image: muster
    command: agent -server -bootstrap-expect 3
  second: &without-number
    image: muster
    command: agent -server -retry-join first
  third: *without-number

  single:
    image: muster
    command: agent -server -bootstrap -bootstrap-expect 1

  dev1:
    image: muster
    environment: {CONSUL_BIND_INTERFACE: eth0}
  dev2: &joining
    image: muster
    command: agent -dev -join dev1
    environment: {CONSUL_BIND_INTERFACE: eth0}
    depends_on: [dev1]
  dev3: *joining
