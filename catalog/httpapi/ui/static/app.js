// The application shell: routing, keyboard shortcuts, theme and connection state.

import { aclPage } from "./acl.js";
import { access, get, leavePage, setAccess } from "./api.js";
import { Catalog } from "./catalog.js";
import { clusterPage } from "./cluster.js";
import { datacenter, datacenterMenu } from "./datacenter.js";
import { closeNotices, h, startClock, notice } from "./dom.js";
import { Freshness } from "./freshness.js";
import { helpDialog } from "./help.js";
import { kvPage } from "./kv.js";
import { showLive } from "./live.js";
import { showMore } from "./nav.js";
import { nodePage, nodesPage } from "./nodes.js";
import { Poll } from "./poll.js";
import { queryPage } from "./query.js";
import { servicePage } from "./service.js";
import { servicesPage } from "./services.js";
import { sessionsPage } from "./sessions.js";
import { isLocked, signInPage } from "./sign-in.js";
import { theme } from "./theme.js";
import { tokenDialog } from "./token-dialog.js";
import { hasToken } from "./token.js";

const catalog = new Catalog(datacenter ? Poll : undefined), freshness = new Freshness();
const main = document.getElementById("main"), nav = document.getElementById("nav");
const pageLinks = nav.querySelectorAll("[data-page]");
const pages = { services: (app, r) => (r.parts.length ? servicePage : servicesPage)(app, r), nodes: (app, r) => (r.parts.length ? nodePage : nodesPage)(app, r),
  kv: kvPage, sessions: sessionsPage, query: queryPage, cluster: clusterPage, access: aclPage };
const unknownAgent = { Config: { NodeName: "", Datacenter: "" }, Stats: {} }; // used if the token may not read agent/self
const names = Object.keys(pages);
let current = null, at = "", ready = false, self = null, ownNode = "", wasStale = false;
let beginning = false, reloading = false;
let locked = false; // ACLs hide the whole catalog. Keys and the other pages have permissions of their own.
const catalogPages = ["services", "nodes"];
const everything = { all: true, nodes: new Set(), services: new Set() };
const lastingNotices = ["live", "writes", "self"]; // the topics that concern every page
const positions = new Map(); // by URL fragment, where the list of a page was when the user left it

// app is what pages share.
const app = {
  catalog,
  freshness,
  link: (page, ...parts) => `#/${[page, ...parts.map(encodeURIComponent)].join("/")}`,
  key: (key) => `#/kv/${key.split("/").map(encodeURIComponent).join("/")}`,
  // wanted returns the query that keep wrote, for links within the same page.
  wanted: () => location.hash.match(/\?.*/)?.[0] ?? "",
  top: () => current?.list?.element.scrollTo(0, 0),
  go: (hash) => { location.hash = hash; },
  domain: "consul.",
  // here reports whether a node is the one that serves this page. It is false until that is known.
  here: (node) => !datacenter && ownNode !== "" && node.toLowerCase() === ownNode,
  // self describes the agent. It is read once. Pages work without it when the token may not read it.
  self() {
    self ??= get("/v1/agent/self").catch((error) => {
      if (error.byToken) return unknownAgent;
      self = null;
      throw error;
    });
    return self;
  },
  // keep stores parameters of the page in the URL, without a new history entry. An empty value removes one.
  keep(wanted) {
    const [path, kept] = (location.hash || "#/services").split("?");
    const query = new URLSearchParams(Object.entries({ ...Object.fromEntries(new URLSearchParams(kept)), ...wanted }).filter(([, v]) => v)).toString();
    at = query ? `${path}?${query}` : path;
    history.replaceState(null, "", at);
  },
  // showError shows a failed request until the user leaves the page. null clears the message.
  showError(topic, error) { notice(topic, error?.message ?? ""); },
};

function routeOf(hash) {
  const [path, query = ""] = hash.replace(/^#\/?/, "").split("?");
  const [page, ...parts] = path.split("/");
  let decoded = parts;
  try { decoded = parts.map(decodeURIComponent); } catch { /* a malformed escape: use the text as it is */ }
  if (page !== "kv") decoded = decoded.filter(Boolean);
  return { page: pages[page] ? page : "services", parts: decoded, query: new URLSearchParams(query) };
}

// mayLeave asks the user if the page has unsaved changes.
function mayLeave() { return !current?.unsaved?.() || window.confirm("Your changes are not saved. Leave this page?"); }

function show() {
  const hash = location.hash || "#/services";
  if (!ready || hash === at) return;
  if (!mayLeave()) return void history.replaceState(null, "", at);

  const position = [current?.list?.element.scrollTop, document.activeElement?.closest?.("tr[data-key]")?.dataset.key];
  positions.set(at, position);
  at = hash;
  current?.close();
  leavePage();
  closeNotices(lastingNotices);

  const route = routeOf(hash);
  const before = main.dataset.place, place = `${route.page}/${route.page === "services" && route.parts.length ? route.parts[0] : ""}`;
  current = locked && catalogPages.includes(route.page) ? signInPage() : pages[route.page](app, route);
  main.dataset.place = place;
  main.replaceChildren(current.element);
  current.update(everything);
  const keepsList = before === place && route.page !== "kv"; // only the selection has changed
  if (keepsList || positions.has(hash)) current.list?.resume(...keepsList ? position : positions.get(hash));
  document.title = `${current.title} · muster`;
  for (const link of pageLinks) {
    if (link.dataset.page === route.page) {
      link.setAttribute("aria-current", "page");
      link.scrollIntoView({ block: "nearest", inline: "nearest" });
    }
    else link.removeAttribute("aria-current");
  }
}

// begin shows the first page, once it is known what the catalog holds and whether that is current.
async function begin() {
  if (beginning || !catalog.loaded || freshness.state === "wait") return;
  beginning = true;

  locked = await isLocked(catalog);
  if (locked) setAccess("acl", true);

  ready = true;
  show();
  current.focus?.();
}

// unlock replaces the form with its page, once there is something to see without a token.
function unlock() {
  if (!locked || catalog.nodes.size === 0) return;
  locked = false;

  if (!main.querySelector(".sign-in")) return;
  at = "";
  show();
}

// showFailure says why there is no first page. If the agent refuses the token, it asks for another.
function showFailure() {
  if (!catalog.refusal) {
    const text = catalog.failure ? `The agent cannot show the catalog: ${catalog.failure}. Retrying.` : "No answer from the agent. Retrying.";
    main.replaceChildren(h("h1", { class: "hidden" }, "No catalog"), h("p", { class: "empty" }, text));
    return;
  }

  if (main.querySelector(".sign-in")) return; // a retry must not clear what the user has typed
  const form = signInPage();
  main.replaceChildren(form.element);
  form.focus();
}

showLive(document.getElementById("live"), catalog, freshness);
catalog.addEventListener("state", () => {
  if (!ready && catalog.state === "lost") showFailure();
});
catalog.addEventListener("change", ({ detail }) => (ready ? current.update(detail) : begin()));
catalog.addEventListener("change", unlock);
freshness.addEventListener("poll", () => {
  // Without servers no change arrives, but gossip, the agent's checks and DNS answers go on changing.
  if (ready && (wasStale || freshness.stale)) current.update(everything);
  wasStale = freshness.stale;
  begin();
});
const token = document.getElementById("token");
token.textContent = hasToken ? "Token" : "No token";
token.addEventListener("click", () => tokenDialog(mayReload));

// mayReload asks before the token changes. The browser's own question would come too late for that.
function mayReload() {
  reloading = mayLeave();
  return reloading;
}

function showAccess() {
  for (const part of [token, nav.querySelector("[data-page=access]")]) part.hidden = !access.acl;
}
showAccess();
access.addEventListener("change", () => {
  showAccess();
  document.body.classList.toggle("readonly", !access.writable);
  notice("writes", access.writable ? "" : "This agent refuses writes. The page is now read-only.");
});

// The fragment holds the route, so the link must not change it.
document.querySelector(".skip").addEventListener("click", (event) => {
  event.preventDefault();
  main.focus();
});

const help = document.getElementById("help");
help.addEventListener("click", helpDialog);
theme(document.getElementById("theme"));

document.addEventListener("keydown", (event) => {
  if (event.ctrlKey || event.metaKey || event.altKey || document.querySelector("dialog[open]")) return;
  const typing = event.target.closest("input:not([type=checkbox]), textarea, select");
  if (typing) {
    if (event.key === "Escape") typing.blur();
    return;
  }
  const act = { "/": () => (document.getElementById("filter") ?? current)?.focus?.(), "?": helpDialog, j: () => current?.list?.move(1), k: () => current?.list?.move(-1),
    u: () => current?.up && app.go(current.up) }[event.key]
    ?? (pageLinks[Number(event.key) - 1]?.hidden === false && (() => app.go(`#/${names[Number(event.key) - 1]}${event.key === "3" ? "/" : ""}`)));
  if (!act) return;
  event.preventDefault();
  act();
});

addEventListener("hashchange", show);
addEventListener("beforeunload", (event) => { if (!reloading && current?.unsaved?.()) event.preventDefault(); });
showMore(nav);
startClock();
app.self().then(async ({ Config, DebugConfig }) => {
  ownNode = Config.NodeName.toLowerCase();
  app.domain = DebugConfig?.DNSDomain ?? app.domain;
  if (ready) current.update(everything);
  if (DebugConfig?.ACLsEnabled) setAccess("acl", true);
  if (!Config.NodeName) return;
  const showWhere = (all) => document.getElementById("where").replaceChildren(datacenterMenu(Config.Datacenter, all), h("span", null, ` · ${Config.NodeName}`));
  showWhere([]);
  showWhere(await get("/v1/catalog/datacenters").catch(() => [])); // without a server there is no menu
}, (error) => notice("self", error.message));
freshness.start();
catalog.start();
