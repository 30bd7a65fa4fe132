// Shows the keys under a prefix as a folder.

import { follow, shownOf } from "./api.js";
import { h } from "./dom.js";
import { matches } from "./health.js";
import { keyPage } from "./key.js";
import { crumbs, keyLink, parent } from "./key-path.js";
import { List } from "./list.js";
import { may } from "./permission.js";
import { toolbar } from "./toolbar.js";

export function kvPage(app, route) {
  const key = route.parts.join("/");
  if (route.query.has("new")) return keyPage(app, key, true);

  const isFolder = key === "" || (key.endsWith("/") && !route.query.has("value"));
  return isFolder ? folderPage(app, route, key) : keyPage(app, key, false);
}

function folderPage(app, route, prefix) {
  const stop = new AbortController();
  let keys = null;
  const list = new List({
    label: `Keys under ${prefix || "the root"}`, empty: "No keys.", key: (k) => k,
    columns: [{ title: "Key" }, { title: "Kind", class: "status" }],
    cells: (k) => [h("a", { href: k === prefix ? keyLink(app, k) : app.key(k) }, k.slice(prefix.length) || "(the prefix itself)"), k.endsWith("/") && k !== prefix ? "folder" : "key"],
  });
  const make = h("a", { class: "button write", href: `${app.key(prefix)}?new=1` }, "New key");
  const tools = toolbar(app, route, { placeholder: "name", change: show }, make);
  // A token for an empty prefix sees no folder of that name, so the root has the button for everybody.
  if (prefix !== "") may([{ Resource: "key", Access: "write", Segment: prefix }]).then(([allowed]) => { make.hidden = !allowed; });
  function show() {
    if (!keys) return;
    const wanted = keys.filter((k) => matches(tools.words, [k.slice(prefix.length)]));
    tools.setCount(shownOf(wanted.length, keys.length));
    list.set(wanted);
  }
  follow(`/v1/kv/${encodeURIComponent(prefix)}?keys&separator=%2F`, stop.signal, (found) => { keys = found ?? []; show(); }, (error) => app.showError("kv", error));
  return {
    title: prefix || "Key/value", list, up: prefix && app.key(parent(prefix)), close: () => { stop.abort(); list.close(); }, update() {},
    element: h("section", { class: "fill" }, h("h1", null, crumbs(app, prefix)), tools.element, list.element),
  };
}
