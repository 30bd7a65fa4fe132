// Where a key stands among the folders. The page of a key and that of a folder both need this.

import { h } from "./dom.js";

// crumbs returns links to the folders that contain a key, followed by the key's own name.
export function crumbs(app, key) {
  const folders = key.split("/");
  const name = folders.pop(); // empty if the key is a folder itself
  const trail = [h("a", { href: app.key("") }, "Key/value")];

  let prefix = "";
  for (const folder of folders) {
    prefix += `${folder}/`;
    trail.push(separator(), h("a", { href: app.key(prefix) }, folder || "(empty)"));
  }

  if (name !== "") {
    trail.push(separator(), name);
  }
  return trail;
}

function separator() {
  return h("span", { class: "dim" }, " / ");
}

// keyLink returns the link to the page of a key. Without the parameter, a name that ends in a slash means a folder.
export function keyLink(app, key) {
  return key.endsWith("/") ? `${app.key(key)}?value=1` : app.key(key);
}

// whyUnreachable says why a browser cannot send requests for a key, or returns "". It would resolve the dots as a path.
export function whyUnreachable(key) {
  return key === "." || key === ".." ? `A browser cannot address the key "${key}". Use the command muster kv for it.` : "";
}

// parent returns the folder that contains a key or folder.
export function parent(key) {
  return key.slice(0, key.lastIndexOf("/", key.length - 2) + 1);
}
