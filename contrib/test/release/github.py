"""A mock of the parts of GitHub's API that "gh release create" uses, for one repository with one tag.

Usage: github.py PORT OWNER/NAME TAG DIRECTORY
It writes the release to DIRECTORY/release.json, and its files into DIRECTORY/assets.
"""

import json
import sys
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from urllib.parse import parse_qs, urlsplit

port, repository, tag, directory = sys.argv[1:]
releases = f"/repos/{repository}/releases"
release = {
    "url": f"http://api.github.localhost{releases}/1",
    "upload_url": f"http://uploads.github.localhost{releases}/1/assets{{?name,label}}",
    "html_url": f"http://github.localhost/{repository}/releases/tag/{tag}",
}


def answer(method, url, body):
    """Returns the status and the JSON of the response."""
    route = (method, url.path)

    if route == ("POST", "/graphql"):  # does the tag exist?
        exists = json.loads(body)["variables"].get("tagName") == f"refs/tags/{tag}"
        return 200, {"data": {"repository": {"ref": {"id": "1" if exists else ""}}}}

    if route in [("POST", releases), ("PATCH", f"{releases}/1")]:
        release.update(json.loads(body))
        Path(directory, "release.json").write_text(json.dumps(release))
        return 200, release

    if route == ("POST", f"{releases}/1/assets"):
        name = parse_qs(url.query)["name"][0]
        Path(directory, "assets", name).write_bytes(body)
        return 201, {"name": name}

    return 404, {"message": "Not Found"}


class Handler(BaseHTTPRequestHandler):
    def serve(self):
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, value = answer(self.command, urlsplit(self.path), body)

        self.send_response(status)
        self.send_header("Content-Type", "application/json")
        self.end_headers()
        if self.command != "HEAD":
            self.wfile.write(json.dumps(value).encode())

    do_GET = do_HEAD = do_POST = do_PATCH = serve


ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
