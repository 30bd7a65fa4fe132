// Finds the times at which an instance claimed an exclusive tag without having it. It does not depend on the DOM.
//
// The history has no field for claims. It describes them in the Detail of an event, whose parts are joined by "; ".
// These patterns follow describeClaims and describePlace in catalog/timeline/health.go.

const claimed = /^claims the exclusive tag "(.+)", and does not have it$/;
const withdrawn = /^no longer claims the tag "(.+)"$/;
const newTags = /^now \S+, tags (.+)$/;

/**
 * @typedef {{at: number, Action: string, Detail?: string}} Event
 * @typedef {{from: number, to: number, tag: string}} Conflict times are in ms, and may be infinite
 */

/**
 * @param {Event} event
 * @param {RegExp} pattern
 * @returns {string[]} what the pattern captures in each part of the event that it matches, folded like the tags of Claims
 */
function captures({ Detail = "" }, pattern) {
  return Detail.split("; ").flatMap((part) => pattern.exec(part)?.[1] ?? []).map(fold);
}

// fold lowers only ASCII letters, as the agent does when it compares tags.
function fold(tag) { return tag.replace(/[A-Z]/g, (letter) => letter.toLowerCase()); }

/**
 * startsConflict reports whether an instance begins to claim a tag that it does not get.
 *
 * @param {Event} event
 * @returns {boolean}
 */
export function startsConflict(event) {
  return captures(event, claimed).length > 0;
}

/**
 * conflictsOf returns the conflicts of one instance.
 *
 * A conflict may have no event for its start, because it is older than the range, or the instance claimed the tag when
 * it was registered. Its end, or the fact that it still lasts, then shows that it has existed since that time.
 *
 * @param {Event[]} events those of the instance, oldest first
 * @param {string[]} [contested] the tags that it claims in vain now. Leave it out if that is not known.
 * @returns {Conflict[]}
 */
export function conflictsOf(events, contested) {
  const conflicts = [];
  const open = new Map(); // the start of each conflict that has not ended, by tag
  const mentioned = new Set(); // the tags that an event has told about since knownFrom
  let knownFrom = -Infinity;

  function end(tag, at) {
    if (open.has(tag)) conflicts.push({ from: open.get(tag), to: at, tag });
    open.delete(tag);
    mentioned.add(tag);
  }

  for (const event of events) {
    if (["registered", "deregistered", "gap"].includes(event.Action)) {
      for (const tag of [...open.keys()]) end(tag, event.at);
      mentioned.clear();
      knownFrom = event.at;
      continue;
    }

    for (const tag of captures(event, newTags).flatMap((list) => list.split(" "))) end(tag, event.at);

    for (const tag of captures(event, withdrawn)) {
      if (!mentioned.has(tag)) open.set(tag, knownFrom);
      end(tag, event.at);
    }

    for (const tag of captures(event, claimed)) {
      open.set(tag, event.at);
      mentioned.add(tag);
    }
  }

  for (const tag of contested ?? []) {
    if (!mentioned.has(tag)) open.set(tag, knownFrom);
  }

  // No event names the end of a claim whose rule was removed. Such a claim lasted until the last event at most.
  for (const tag of [...open.keys()]) {
    const isOver = contested && !contested.includes(tag);
    end(tag, isOver ? events.at(-1).at : Infinity);
  }
  return conflicts;
}
