// The events of the timeline as lines of text.

import { startsConflict } from "./conflicts.js";
import { clock, focusBox, h, redraw } from "./dom.js";
import { ago, matches, rewordFlaky } from "./health.js";
import { hostName, withHostNames } from "./host-name.js";

const pageSize = 50;

function subjectOf({ Kind, Name, Node, Service }) {
  if (Kind === "instance") return [Name || `instances${Service ? ` of ${Service}` : ""}`, Node].filter(Boolean).join(" on ");
  if (Kind === "service") return Service ?? "services";
  return [Kind, Name || Service || Node].filter(Boolean).join(" ");
}

// subjectWithHost is subjectOf for display. A subject that has a node ends with it.
function subjectWithHost(event) {
  const text = subjectOf(event);
  if (!event.Node || !text.endsWith(` ${event.Node}`)) return text;
  return [text.slice(0, -event.Node.length), hostName(event.Node)];
}

function isBad(event) {
  return event.Status === "critical" || event.Action === "no healthy instance" || startsConflict(event);
}

function actionOf({ Action, Time, From, Until, Count }) {
  if (Action === "no healthy instance") return `${Action} ${Until ? `for ${ago(Date.parse(Time), Date.parse(Until))}` : "since then"}`;
  if (Action === "gap") return `gap: ${Count > 1 ? `${Count} events` : "events"} ${From ? `since ${clock(From, true)}` : "before this"} are missing`;
  return Count > 1 ? `${Action} (${Count} times)` : Action;
}

function authorOf(by) {
  if (!by) return "";
  if (!by.Address) return by.Agent ? `by the agent on ${by.Agent}` : "";
  const token = by.Token || by.Accessor;
  return [token ? `by token ${token}` : by.Key && `by key ${by.Key}`, `from ${by.Address}`, by.Agent && `at ${by.Agent}`].filter(Boolean).join(" ");
}

// eventMatches reports whether the line of an event contains the words.
export function eventMatches(words, event) {
  return matches(words, [subjectOf(event), event.Action, rewordFlaky(event.Detail), authorOf(event.By)]);
}

// eventList shows events, newest first. set takes them oldest first.
export function eventList() {
  let wanted = [], limit = pageSize;
  const lines = h("ol", { class: "events", "aria-label": "Events" }), none = h("p", { class: "empty", hidden: true });
  const more = h("button", { type: "button", hidden: true, click: showMore });
  function showMore() {
    const first = limit;
    limit += 4 * pageSize;
    draw();
    if (more.hidden) focusBox(lines.children[first]);
  }
  function draw() {
    more.hidden = wanted.length <= limit;
    more.textContent = `Show older events (${wanted.length - limit})`;
    redraw(lines, wanted.slice(0, limit).map((e) => h("li", { key: `${e.Time} ${e.Index} ${subjectOf(e)} ${e.Action}` },
      h("time", { datetime: e.Time, title: new Date(e.Time).toString() }, clock(e.Time, true)), " ",
      h("p", null, h("strong", null, subjectWithHost(e)), " ", h("span", { class: isBad(e) ? "bad" : null }, actionOf(e)),
        e.Detail && withHostNames(` · ${rewordFlaky(e.Detail)}`),
        authorOf(e.By) && h("span", { class: "dim" }, withHostNames(` · ${authorOf(e.By)}`))))));
  }
  return {
    element: h("div", null, lines, none, more),
    set(events, empty) {
      wanted = events.toReversed();
      none.hidden = wanted.length > 0;
      none.textContent = empty;
      draw();
    },
  };
}
