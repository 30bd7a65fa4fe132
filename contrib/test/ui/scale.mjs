// Measures loading, scrolling, filtering and live updates with 1,000 services and 10,000 instances.

import assert from "node:assert/strict";
import { eventually } from "./agent.mjs";
import { visit } from "./pages.mjs";

// maxMilliseconds is ten times the slowest step on two cores. It catches a change of complexity, but not a busy machine.
const maxMilliseconds = 15000;

// frames scrolls a list from end to end in 60 frames and returns the median and longest time between two frames.
function frames() {
  const list = document.querySelector(".rows");
  return new Promise((resolve) => {
    const took = [];
    let last = 0, n = 0;
    const next = (now) => {
      if (n > 0) took.push(now - last);
      last = now;
      list.scrollTop = (list.scrollHeight - list.clientHeight) * n / 60;
      if (n++ < 60) requestAnimationFrame(next);
      else resolve({ frames: [took.sort((a, b) => a - b)[30], took.at(-1)].map(Math.round), rows: list.querySelectorAll("tr[data-key]").length });
    };
    requestAnimationFrame(next);
  });
}

const timed = async (measurements, name, call) => {
  const start = performance.now();
  await call();
  measurements[name] = Math.round(performance.now() - start);
};

export const steps = {
  async "1,000 services with 10,000 instances"({ view, agent, measurements }) {
    const key = (name) => view.locator(`tr[data-key="${name}"]`);
    await timed(measurements, "1,000 services, 10,000 instances: shown after, ms", async () => {
      await visit(view, agent.base, "#/services");
      await key("svc-0000").waitFor();
    });
    const scrolled = await view.evaluate(frames);
    [measurements["scrolling 1,000 services: median frame, ms"], measurements["scrolling 1,000 services: longest frame, ms"]] = scrolled.frames;
    assert.ok(scrolled.rows < 80, `${scrolled.rows} rows exist`);
    measurements["filtering them: ms"] = await view.evaluate(() => {
      const box = document.getElementById("filter"), start = performance.now();
      box.value = "svc-07";
      box.dispatchEvent(new Event("input"));
      document.body.getBoundingClientRect();
      return Math.round(performance.now() - start);
    });
    await eventually(async () => assert.deepEqual(await view.locator("tr[data-key] a").evaluateAll((links) => [links.length > 10, links.filter((l) => !l.textContent.startsWith("svc-07")).length]), [true, 0]));
    await view.locator("#filter").fill("");
    await key("svc-0000").waitFor();
    const last = () => agent.put("/v1/catalog/register", { Node: "node-0100", SkipNodeUpdate: true, Address: "10.0.100.1", Check: { CheckID: "c-1000", Name: "alive", ServiceID: "svc-0000-1000", Status: "warning" } });
    const watched = await view.evaluate(() => {
      window.worstTask = 0;
      new PerformanceObserver((list) => { for (const e of list.getEntries()) window.worstTask = Math.max(window.worstTask, e.duration); }).observe({ type: "longtask" });
      return document.querySelector('tr[data-key="svc-0000"] .bar').getAttribute("aria-label");
    });
    assert.match(watched, /1 critical/);
    await timed(measurements, "a change among them: shown after, ms", async () => {
      await last();
      await key("svc-0000").locator('.bar[aria-label*="warning"]').waitFor();
    });
    measurements["a change among them: longest task, ms (0: under 50)"] = Math.round(await view.evaluate(() => window.worstTask));
  },

  async "10,000 instances of one service"({ view, agent, measurements }) {
    await timed(measurements, "a service with 10,000 instances: shown after, ms", async () => {
      await visit(view, agent.base, "#/services/big");
      await view.locator("tr[data-key]").first().waitFor();
    });
    await eventually(async () => assert.match(await view.locator(".count").textContent(), /10000 of 10000/));
    const { frames: [median, longest], rows } = await view.evaluate(frames);
    Object.assign(measurements, { "scrolling 10,000 instances: median frame, ms": median, "scrolling 10,000 instances: longest frame, ms": longest });
    assert.ok(rows < 80, `${rows} rows exist`);
    await view.keyboard.press("j");
    await view.keyboard.press("j");
    await eventually(async () => assert.ok(await view.evaluate(() => document.activeElement.closest("tr"))));
  },

  async "a large DNS answer stays plain text"({ view, agent }) {
    await visit(view, agent.base, "#/query?name=big&type=SRV&tcp=1");
    const answer = view.locator(".records").first();
    assert.ok((await answer.textContent()).split("\n").length > 500);
    assert.equal(await answer.locator("*").count(), 0);
  },

  async "2,000 rivals among them cost no request per row"({ view, agent, measurements }) {
    const Claims = Array.from({ length: 2001 }, (_, i) => ({
      Service: "big", Tag: "primary", Node: `node-${String(Math.floor(i / 10)).padStart(4, "0")}`, ID: `big-${i}`, Standing: i ? "rival" : "holder",
    }));
    await view.route("**/v1/dns/exceptions", (route) => route.fulfill({ json: { Instances: [], Tags: [], Claims } }));

    const paths = new Set();
    view.on("request", (request) => request.url().includes("/v1/") && paths.add(request.url()));

    await timed(measurements, "2,000 rivals among 10,000 instances: shown after, ms", async () => {
      await visit(view, agent.base, "#/services/big");
      await view.locator(".claim.holder").waitFor();
      await view.locator(".rows .strip .conflict").first().waitFor();
    });
    await view.getByText("The list below marks all 2001 claims.").waitFor();

    const { frames: [median] } = await view.evaluate(frames);
    measurements["scrolling 2,000 rivals: median frame, ms"] = median;
    assert.ok(paths.size < 20, `${paths.size} different requests`);
  },
};

export function checkTimings(measurements) {
  for (const [name, value] of Object.entries(measurements)) if (name.includes(", ms")) assert.ok(value < maxMilliseconds, `${name} ${value}`);
}
