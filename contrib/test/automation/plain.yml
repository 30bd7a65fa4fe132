# An inventory without settings and without a resolver.
all:
  vars:
    muster_package: "{{ inventory_dir }}/muster.deb"
  children:
    muster_servers:
      hosts:
        server1:
        server2:
        server3:
    muster_clients:
      hosts:
        web1:
          muster_services:
            - {name: web, port: 8080, check: {http: /}}
