#!/usr/bin/python3
"""python-consul (Debian: python3-consul) with a token, as acl-python.sh makes it.

Usage: CONSUL_HTTP_ADDR=host:port TOKEN=secret acl.py
"""
import os

import consul

host, port = os.environ["CONSUL_HTTP_ADDR"].split(":")
own, nobody, stranger = (consul.Consul(host=host, port=int(port), token=t) for t in (os.environ["TOKEN"], None, "not-a-token"))


def same(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def refused(text, call):
    """Wants a call to fail for a reason."""
    try:
        got = call()
    except consul.ACLPermissionDenied as err:
        assert text in str(err), err
    else:
        raise AssertionError(f"allowed: {got!r}, want {text}")


same(own.kv.put("app/a", "1"), True)
same(own.kv.get("app/a")[1]["Value"], b"1")
same(own.kv.get("", keys=True)[1], ["app/a", "app/fixed"])
refused("lacks permission 'key:write' on \"app/fixed\"", lambda: own.kv.put("app/fixed", "2"))
refused("lacks permission 'key:read' on \"other/key\"", lambda: own.kv.get("other/key"))
refused("app", lambda: own.kv.delete("app/", recurse=True))
refused("anonymous token lacks permission 'key:read'", lambda: nobody.kv.get("app/a"))
refused("ACL not found", lambda: stranger.kv.get("app/a"))
same(own.kv.delete("app/a"), True)

same(own.agent.service.register("web", port=80, token=os.environ["TOKEN"]), True)
refused("lacks permission 'service:write' on \"db\"", lambda: own.agent.service.register("db", port=5432))
index, found = own.catalog.service("web")
while not found:
    index, found = own.catalog.service("web", index=index, wait="10s")
same(found[0]["ServicePort"], 80)
same(nobody.catalog.service("web")[1], [])
print("python-consul: with a token, without one, and with a wrong one")
