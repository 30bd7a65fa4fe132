"""A name server that mixes the answers of two others: the zone's keys come from the first, and all else from the second.

Usage: relay.py OWN-ADDRESS ADDRESS-FOR-KEYS ADDRESS-FOR-THE-REST. All three use the UDP port 8600.
"""
import socket
import sys

DNSKEY = 48
own, for_keys, for_the_rest = ((address, 8600) for address in sys.argv[1:])

listener = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
listener.bind(own)

while True:
    query, client = listener.recvfrom(4096)
    end_of_name = query.index(0, 12) + 1
    question_type = int.from_bytes(query[end_of_name:end_of_name + 2], "big")

    with socket.socket(socket.AF_INET, socket.SOCK_DGRAM) as upstream:
        upstream.settimeout(2)
        upstream.sendto(query, for_keys if question_type == DNSKEY else for_the_rest)
        try:
            listener.sendto(upstream.recv(65535), client)
        except TimeoutError:
            print("no answer for the type", question_type, flush=True)
