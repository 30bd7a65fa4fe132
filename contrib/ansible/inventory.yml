# An example. The names of the hosts become the names of their nodes.
# A variable of a group or a host replaces the one above it. So "&name" marks a value, and "*name" repeats it.
all:
  vars:
    muster_package: "{{ inventory_dir }}/muster.deb"

    # Programs resolve names in .consul. On Debian, first install a resolver: see the manual's use/resolver.md.
    muster_resolver: true

    muster_settings: &settings
      # For Prometheus. Its token travels in plain text, so let only Prometheus through to port 8500.
      addresses: {http: 0.0.0.0}
      # Allows script checks in muster_services. Remove it if you have none.
      enable_local_script_checks: true

    # Prometheus finds the agents by this service.
    muster_services:
      - &agent {name: muster, port: 8500}
  children:
    muster_servers:
      vars:
        muster_settings:
          <<: *settings
          snapshot_agent: {interval: 1h, retain: 48}
      hosts:
        server1:
        server2:
        server3:
    muster_clients:
      hosts:
        web1:
          muster_services:
            - *agent
            - {name: web, port: 8080, check: {http: /}}
