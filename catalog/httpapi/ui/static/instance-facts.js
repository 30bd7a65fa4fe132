// Describes the settings of an instance in words.

import { sourceText } from "./sources.js";

const whenAllCritical = {
  none: "DNS returns no instance",
  last_passing: "DNS returns those that failed last",
  all: "DNS returns all that are not in maintenance",
};

/** @param {{Passing: number, Warning: number}} weights */
function weightText({ Passing, Warning }) {
  return Passing === Warning ? String(Passing) : `${Passing}, or ${Warning} while a check warns`;
}

/**
 * @param {{WhenAllCritical?: string, BrakePercent?: number, BrakeWindow?: string, SlowStart?: string}} guard
 * @returns {[string, string | undefined][]}
 */
function guardFacts({ WhenAllCritical, BrakePercent, BrakeWindow, SlowStart }) {
  const within = BrakeWindow ? `within ${BrakeWindow}` : "at once";

  return [
    ["If all fail", whenAllCritical[WhenAllCritical] ?? WhenAllCritical],
    ["Brake", BrakePercent ? `failed instances stay in DNS if over ${BrakePercent} % fail ${within}` : ""],
    ["Slow start", SlowStart && `reaches its full weight ${SlowStart} after it recovers`],
  ];
}

/**
 * settingsOf returns labels and values for facts.
 *
 * @param {{Meta?: object, Weights: object, Guard?: object}} instance as the catalog has it
 * @param {string} [source] from sourceOf
 * @returns {[string, string | undefined][]}
 */
export function settingsOf({ Meta, Weights, Guard }, source) {
  return [
    ["Source", sourceText(Meta?.["external-source"] ?? source)],
    ["DNS weight", weightText(Weights)],
    ...guardFacts(Guard ?? {}),
  ];
}
