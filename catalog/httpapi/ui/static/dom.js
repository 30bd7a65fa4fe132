// DOM helpers. Text is always set as text, never as HTML, because names and outputs are untrusted.

import { ago } from "./health.js";
import { listen, patchChildren } from "./patch.js";

// h creates an element. Function properties become listeners, key identifies it for redraw, and the others become
// attributes. null and false are skipped. Children are elements, strings or lists of them.
export function h(tag, properties, ...children) {
  const element = document.createElement(tag);
  for (const [name, value] of Object.entries(properties ?? {})) {
    if (value === null || value === undefined || value === false) continue;
    if (typeof value === "function") listen(element, name, value);
    else if (name === "key") element.key = value;
    else element.setAttribute(name, value === true ? "" : value);
  }
  element.append(...children.flat(3).filter((c) => c !== null && c !== undefined && c !== false));
  return element;
}

const signs = { passing: "✓", warning: "!", impaired: "!", critical: "✕", maintenance: "‖", alive: "✓", failed: "✕", left: "–" };

// badge shows a status as a word, a symbol and a colour.
export function badge(status, text) {
  return h("span", { class: `badge ${/^[a-z]+$/.test(status) ? status : ""}` }, h("span", { "aria-hidden": "true" }, signs[status] ?? "·"), text ?? status);
}

// instanceID shows an ID in one line. A long one loses its start, because the IDs of a service differ at their ends.
export function instanceID(tag, properties, id) {
  return h(tag, { ...properties, class: "instance-id" }, h("bdi", null, id));
}

export function tags(list) {
  return list.map((t) => h("span", { class: "tag" }, t));
}

// facts returns a list of labels and values. It omits empty values.
export function facts(pairs) {
  return h("dl", { class: "facts" }, pairs.filter(([, value]) => value !== "" && value !== null && value !== undefined)
    .map(([name, value]) => h("div", { key: name }, h("dt", null, name), h("dd", null, value))));
}

// metadata shows the user's keys and values under a heading such as "h2", or nothing if no key has a value.
export function metadata(heading, meta) {
  const pairs = Object.entries(meta ?? {}).filter(([, value]) => value !== "");
  return pairs.length > 0 && h("div", { key: "metadata" }, h(heading, null, "Metadata"), facts(pairs));
}

// preformatted shows text with its line breaks. It can take the focus, so that the keyboard can scroll a long text.
export function preformatted(text, properties) { return h("pre", { ...properties, tabindex: "0" }, text); }

const forms = { ago: (then, now) => `${ago(then, now)} ago`, for: (then, now) => `for ${ago(then, now)}`, atLeast: (then, now) => `for at least ${ago(then, now)}`,
  until: (then, now) => (then > now ? `in ${ago(now, then)}` : "now") };

// time shows a relative time that stays up to date. The tooltip has the absolute time.
export function time(at, form = "ago") {
  const then = new Date(at);
  return h("time", { datetime: then.toISOString(), title: then.toLocaleString(), "data-form": form }, forms[form](then, Date.now()));
}

// clock formats a moment in the browser's time zone. It includes the date unless that is today.
export function clock(at, seconds) {
  const then = new Date(at), today = then.toDateString() === new Date().toDateString();
  return then.toLocaleString([], { ...(!today && { day: "numeric", month: "short" }), hour: "2-digit", minute: "2-digit", ...(seconds && { second: "2-digit" }), hourCycle: "h23" });
}

// startClock updates all relative times on the page every second.
export function startClock() {
  setInterval(() => {
    for (const e of document.querySelectorAll("time[data-form]")) {
      const text = forms[e.dataset.form](new Date(e.dateTime), Date.now());
      if (e.textContent !== text) e.textContent = text;
    }
  }, 1000);
}

// table returns a plain table for a few rows. A title may be [title, class] to set its column's class. On a
// narrow screen, the cells of class "wide" move below their row, each with its title. A row is identified by its first
// link, or else by its first cell.
export function table(caption, titles, rows) {
  return h("div", { class: "scroll" }, h("table", { class: "plain" },
    h("caption", { class: "hidden" }, caption),
    h("thead", null, h("tr", null, titles.map((t) => h("th", { scope: "col", class: Array.isArray(t) ? t[1] : null }, Array.isArray(t) ? t[0] : t)))),
    h("tbody", null, rows.map((cells) => {
      const row = h("tr", null, cells.map((c, i) => h("td", Array.isArray(titles[i]) ? { class: titles[i][1], "data-title": titles[i][0] } : null, c)));
      row.key = row.querySelector("a")?.href ?? row.firstChild.textContent;
      return row;
    }))));
}

// wrapped lets a long name or address in a table take several lines. An empty text leaves its cell empty.
export function wrapped(text) { return text && h("span", { class: "wrapped" }, text); }

// notice shows a message until the user closes it or another one for the same topic replaces it. The requests
// of a page often fail for one reason, so each text is shown once.
export function notice(topic, text) {
  const box = document.getElementById("notices");
  for (const old of [...box.children]) {
    if (old.dataset.topic === topic || old.firstChild.textContent === text) old.remove();
  }
  if (!text) return;
  const line = h("p", { "data-topic": topic }, text, h("button", { type: "button", class: "quiet", "aria-label": "Close", click: () => line.remove() }, "✕"));
  box.append(line);
}

// closeNotices removes the messages of all topics but the given ones.
export function closeNotices(kept) {
  for (const line of [...document.getElementById("notices").children]) {
    if (!kept.includes(line.dataset.topic)) line.remove();
  }
}

// question prompts for a line of text, which may be empty. It returns null if the user cancels.
export async function question(title, text, label, verb) {
  function keydown(event) {
    if (event.key !== "Enter" || event.isComposing) return;
    event.preventDefault(); // the key would also press the button that gets the focus back
    line.closest("dialog").close("yes");
  }
  const line = h("input", { id: "question", autocomplete: "off", autofocus: true, maxlength: "200", keydown });
  return await confirm(title, text, verb, h("p", { class: "line" }, h("label", { for: "question" }, label), line)) ? line.value.trim() : null;
}

// confirm asks the user to confirm an action.
export function confirm(title, text, verb, more) {
  return new Promise((resolve) => {
    const box = h("dialog", { "aria-labelledby": "confirm-title" },
      h("h2", { id: "confirm-title" }, title), h("p", null, text), more,
      h("div", { class: "actions" },
        h("button", { type: "button", autofocus: true, click: () => box.close() }, "Cancel"),
        h("button", { type: "button", class: "danger", click: () => box.close("yes") }, verb)));
    box.addEventListener("close", () => { box.remove(); resolve(box.returnValue === "yes"); });
    document.body.append(box);
    box.showModal();
  });
}

// coalesce returns a function that schedules call after a delay. Calls within that delay are merged into one.
export function coalesce(milliseconds, call) {
  let timer = 0;
  const later = () => {
    if (!timer) timer = setTimeout(() => { timer = 0; call(); }, milliseconds);
  };
  later.stop = () => { clearTimeout(timer); timer = 0; };
  return later;
}

// redraw makes an element's children equal to new ones. It keeps the existing nodes and drops the new ones where it can,
// so a listener must not refer to the element that it was created for.
export function redraw(box, ...children) {
  const focused = box.contains(document.activeElement) && document.activeElement;
  patchChildren(box, h("div", null, ...children));
  if (!focused || focused === document.activeElement) return;
  if (box.contains(focused)) focused.focus({ preventScroll: true }); // it has moved
  else focusBox(box);
}

// focusBox takes the focus of a control that is gone, so that Tab continues nearby.
export function focusBox(box) {
  box.tabIndex = -1;
  box.focus({ preventScroll: true });
}
