// Says in one line what fails, and on which node.

import { checkStates } from "./checks.js";
import { h, time, coalesce } from "./dom.js";
import { gist, hotspots, rewordFlaky, shortCause, statusOf } from "./health.js";
import { nodeLink } from "./host-name.js";

// Since tracks when checks got their status. It uses the changes that this page has seen, and the agent's state for its
// own checks.
export class Since {
  #own = new Map();

  constructor(app, changed) {
    this.app = app;
    this.refresh = coalesce(300, async () => {
      try {
        this.#own = await checkStates(app, (await app.self()).Config.NodeName);
        changed();
      } catch { /* the time is then not shown */ }
    });
    this.refresh();
  }

  close() { this.refresh.stop(); }

  of(check) {
    const seen = this.app.catalog.seen.find((s) => s.node === check.Node && s.id === check.CheckID);
    if (seen) return seen.At;
    const own = this.app.here(check.Node) && this.#own.get(check.CheckID);
    return own && own.Status === check.Status ? own.Since : null;
  }
}

// firstLine returns the first non-empty line of a check's output.
export function firstLine(check) {
  const text = statusOf(check) === "maintenance" ? check.Notes || check.Output : rewordFlaky(check.Output);
  return text.split("\n").map((line) => line.trim()).find(Boolean) ?? check.Name;
}

const shownOutput = 56; // characters that fit into two lines of the list, beside the node and the time

// worstCheck shows a service's worst check, or nothing if all pass.
export function worstCheck(check, since) {
  if (!check) return "";
  const at = since.of(check);
  const line = firstLine(check);
  const cause = shortCause(check.Output, shownOutput) || gist(line, shownOutput);
  const text = statusOf(check) === "maintenance" ? `in maintenance: ${line}` : cause;
  return h("span", { class: "trouble", title: `${check.Name} on ${check.Node}: ${line}` },
    h("strong", null, check.Node), `: ${text}`, at && [" · ", time(at, "for")]);
}

// hotspotLine names the nodes on which failures gather, or returns nothing.
export function hotspotLine(app, instances) {
  const [nodes, critical] = hotspots(instances);
  return nodes.length > 0 && h("p", { class: "hotspot" }, `Of ${critical} critical instances, `,
    nodes.map(([node, count], i) => [i > 0 && ", ", `${count}${i ? "" : " are"} on `, nodeLink(app, node)]), ".");
}
