// Run with node and the path of stream.js as a module. Responses arrive in chunks that may end anywhere.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";

globalThis.sessionStorage = { getItem: () => "s3cret" };
const { Stream } = await import(pathToFileURL(process.argv[2]));

const encoded = new TextEncoder().encode(':\n\nid: 1\nevent: begin\ndata: {"Index":1}\n\nid: 2\nevent: change\ndata: {"Node":"ä: b"}\n\nid: 3\n\nevent: change\ndata: cut');
let sent = null;

// heard returns the events of a stream until it ends.
function heard(response) {
  globalThis.fetch = async (url, options) => {
    sent = { url, ...options };
    return response;
  };
  const stream = new Stream("/v1/events/stream"), told = [];
  return new Promise((resolve) => {
    for (const name of ["open", "begin", "change"]) stream.addEventListener(name, ({ data }) => told.push([name, data]));
    stream.addEventListener("error", ({ reason }) => resolve([...told, reason.message]));
  });
}

for (const size of [1, 7, encoded.length]) {
  const pieces = new ReadableStream({
    start(controller) {
      for (let i = 0; i < encoded.length; i += size) controller.enqueue(encoded.slice(i, i + size));
      controller.close();
    },
  });
  assert.deepEqual(await heard(new Response(pieces)), [["open", undefined], ["begin", '{"Index":1}'], ["change", '{"Node":"ä: b"}'], "the stream has ended"]);
}
assert.deepEqual(sent.headers, { "X-Consul-Token": "s3cret" });
assert.deepEqual(await heard(new Response("ACL not found", { status: 403 })), ["The agent does not know this token. It was deleted, it has expired, or it is misspelt."]);
