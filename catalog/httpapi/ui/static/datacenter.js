// The datacenter that is shown: the agent's own, or the one in the page's ?dc parameter.

import { h } from "./dom.js";

export const datacenter = new URLSearchParams(globalThis.location?.search ?? "").get("dc") ?? "";

// inDatacenter adds ?dc to an API path. Routes about the agent itself ignore it.
export function inDatacenter(path) {
  return datacenter ? `${path}${path.includes("?") ? "&" : "?"}dc=${encodeURIComponent(datacenter)}` : path;
}

// datacenterMenu returns a menu of all datacenters, or just the name if there is only one.
export function datacenterMenu(own, all) {
  const shown = datacenter || own;
  if (all.length < 2 && !datacenter) return h("strong", null, own);
  const menu = h("select", { "aria-label": "Datacenter", change: () => {
    const page = location.hash.split("/")[1]?.split("?")[0] ?? ""; // drop the details, which do not exist in another datacenter
    location.assign(`${menu.value === own ? location.pathname : `?dc=${encodeURIComponent(menu.value)}`}#/${page}${page === "kv" ? "/" : ""}`);
  } }, [...new Set([...all, shown])].sort().map((name) => h("option", { value: name }, name)));
  menu.value = shown;
  return menu;
}
