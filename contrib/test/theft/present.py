"""Presents a host's certificate at a server port, and prints "accepted" or "refused". Any other outcome is an error.

Usage: present.py SERVER-ADDRESS DIRECTORY-WITH-CERTIFICATE-AND-KEY
"""
import socket
import ssl
import sys

TLS, RPC = b"\x03", b"\x02"  # see consensus/transport
address, directory = sys.argv[1:]

context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
context.check_hostname = False
context.verify_mode = ssl.CERT_NONE  # only the server's verdict is of interest
context.load_cert_chain(directory + "/agent.pem", directory + "/agent-key.pem")

plain = socket.create_connection((address, 8300), timeout=10)
plain.sendall(TLS)
with context.wrap_socket(plain) as connection:
    try:
        connection.sendall(RPC + b"GET /v1/status/leader HTTP/1.0\r\n\r\n")
        reply = connection.recv(100)
    except (ssl.SSLError, ConnectionError):  # in TLS 1.3, a client learns of a refusal only after the handshake
        reply = b""

print("accepted" if reply else "refused")
