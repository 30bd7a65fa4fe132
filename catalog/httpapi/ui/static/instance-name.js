// How the lists of one service name an instance.

import { h, instanceID } from "./dom.js";
import { hostName } from "./host-name.js";

/**
 * instanceName shows the node, because that is what usually differs between the instances of a service.
 * The ID follows in a second line, unless it only repeats the service's name.
 *
 * @param {string} tag "a" for a link, or "span"
 * @param {Record<string, string | null>} properties
 * @param {{node: string, id: string, service: string}} instance
 * @returns {HTMLElement}
 */
export function instanceName(tag, properties, { node, id, service }) {
  const ownID = id !== service && [" ", instanceID("span", null, id)];

  // In its single line, a long name keeps the part that differs: the end of prod-web-01, and the start of web1.example.com.
  return h(tag, { ...properties, class: "instance-name", title: `${id} on ${node}` },
    h("span", { class: "node" }, hostName(node)),
    ownID);
}
