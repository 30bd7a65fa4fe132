// Opens Chromium and collects the errors of its pages.

import { chromium } from "playwright-core";
import { timeout } from "./agent.mjs";

export async function open() {
  const executablePath = process.env.CHROMIUM ?? "/usr/bin/chromium";
  // The sandbox does not work in containers or as root, and the pages are trusted.
  return chromium.launch({ executablePath, args: ["--no-sandbox", "--disable-gpu", "--disable-dev-shm-usage"] });
}

// page opens a window. errors collects console errors, uncaught exceptions and violations of the content security policy.
export async function page(browser, options) {
  const context = await browser.newContext({ viewport: { width: 1280, height: 800 }, locale: "en-GB", timezoneId: "UTC", reducedMotion: "reduce", ...options });
  context.setDefaultTimeout(timeout);
  const view = await context.newPage();
  const errors = [];
  view.on("console", (m) => { if (["error", "warning"].includes(m.type())) errors.push(`${m.type()}: ${m.text()} ${m.location().url}`); });
  view.on("pageerror", (error) => errors.push(`thrown: ${error.stack}`));
  await view.exposeFunction("violated", (text) => { errors.push(`policy: ${text}`); });
  await view.addInitScript(() => document.addEventListener("securitypolicyviolation", (e) => window.violated(`${e.violatedDirective} ${e.blockedURI}`)));
  return { view, errors, close: () => context.close() };
}
