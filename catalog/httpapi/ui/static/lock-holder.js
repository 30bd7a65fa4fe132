// Says which host holds a lock, and for what.

import { h } from "./dom.js";
import { nodeLink } from "./host-name.js";

/** @typedef {{ID: string, Name: string, Node: string}} Session */

/**
 * sessionName returns the purpose of a session. The start of its ID tells apart those that have no name.
 *
 * @param {{ID: string, Name?: string}} session
 * @returns {string}
 */
export function sessionName({ ID, Name }) {
  return Name || `unnamed session ${ID.slice(0, 8)}`;
}

/**
 * lockHolder links to the host and to the session that hold a lock.
 *
 * @param {object} app
 * @param {string} id of the session
 * @param {Session} [session] missing if it has just ended, the token may not read it, or the request has failed
 * @returns {(string | HTMLElement)[]}
 */
export function lockHolder(app, id, session) {
  if (!session) return [`session ${id.slice(0, 8)}`, h("span", { class: "dim" }, " (host unknown)")];

  const purpose = h("a", { href: app.link("sessions", id) }, sessionName(session));
  return [nodeLink(app, session.Node), session.Name ? ", for " : ", in ", purpose];
}
