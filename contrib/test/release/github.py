"""A mock of the parts of GitHub's API that publish.sh uses through gh, for one repository with one new tag.

Usage: github.py PORT OWNER/NAME TAG DIRECTORY
It writes the release to DIRECTORY/release.json, and its files into DIRECTORY/assets. A release.json that is there at
the start is a release that somebody has made by hand. DIRECTORY/others.json may list the releases of other tags.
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
saved = Path(directory, "release.json")
others = Path(directory, "others.json")
assets = Path(directory, "assets")
if saved.exists():
    release.update(json.loads(saved.read_text()))


def with_assets():
    """Returns the release as GitHub shows it."""
    files = [{"name": file.name, "url": f"http://api.github.localhost{releases}/assets/{file.name}"} for file in assets.iterdir()]
    return {**release, "assets": files}


def answer(method, url, body):
    """Returns the status and the JSON of the response."""
    route = (method, url.path)

    if route == ("POST", "/graphql") and b"RepositoryReleaseByTag" in body:  # is there a draft?
        return 200, {"data": {"repository": {"release": None}}}

    if route == ("POST", "/graphql"):  # does the tag exist?
        exists = json.loads(body)["variables"].get("tagName") == f"refs/tags/{tag}"
        return 200, {"data": {"repository": {"ref": {"id": "1" if exists else ""}}}}

    if route == ("GET", releases):
        found = json.loads(others.read_text()) if others.exists() else []
        return 200, (found + [with_assets()] if saved.exists() else found)

    if url.path == f"{releases}/tags/{tag}" and saved.exists():
        return 200, with_assets()

    if route == ("POST", releases) and saved.exists():
        return 422, {"message": "the tag already has a release"}

    if route in [("POST", releases), ("PATCH", f"{releases}/1")]:
        release.update(json.loads(body))
        saved.write_text(json.dumps(release))
        return 200, release

    if route == ("POST", f"{releases}/1/assets"):
        name = parse_qs(url.query)["name"][0]
        if (assets / name).exists():
            return 422, {"message": "the file already exists"}
        (assets / name).write_bytes(body)
        return 201, {"name": name}

    if method == "DELETE" and url.path.startswith(f"{releases}/assets/"):
        (assets / Path(url.path).name).unlink()
        return 200, {}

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

    do_DELETE = do_GET = do_HEAD = do_POST = do_PATCH = serve


ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
