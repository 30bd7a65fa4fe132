// Updates the page in place. A node that stays keeps its focus, its selected text, and a click that is under way.

function dispatch(event) { event.currentTarget.listeners[event.type]?.(event); }

// listen sets an element's listener for a type of event, in a way that a patch can replace.
export function listen(element, type, listener) {
  element.listeners = { ...element.listeners, [type]: listener };
  element.addEventListener(type, dispatch);
}

// identity is equal for an old and a new node that show the same thing. Several with one identity match in order.
const identity = (node) => `${node.nodeName} ${node.key ?? node.dataset?.key ?? ""}`;

// patchChildren makes the children of box equal to those of model, which it uses up.
export function patchChildren(box, model) {
  const old = new Map();
  for (const node of box.childNodes) {
    const id = identity(node);
    if (old.has(id)) old.get(id).push(node);
    else old.set(id, [node]);
  }
  const wanted = [...model.childNodes].map((node) => {
    const kept = old.get(identity(node))?.shift();
    if (kept) patch(kept, node);
    return kept ?? node;
  });
  for (const node of [...old.values()].flat()) node.remove();
  arrange(box, wanted);
}

const positions = (nodes) => new Map([...nodes].map((node, i) => [node, i]));

// arrange puts nodes into a box that holds no others. A node that moves loses its state. So of two nodes in the wrong
// order, the one with the longer way moves.
function arrange(box, wanted) {
  const from = positions(box.childNodes), to = positions(wanted);
  let next = box.firstChild;
  for (const node of wanted) {
    while (from.get(node) > from.get(next) && to.get(next) - to.get(node) > from.get(node) - from.get(next)) next = next.nextSibling;
    if (node === next) next = node.nextSibling;
    else box.insertBefore(node, next);
  }
}

// patch makes a node equal to its model. The user decides whether a details element is open. An element with a listener
// for "redraw" gets that event, and updates its children itself.
function patch(node, model) {
  if (node.nodeType === Node.TEXT_NODE) {
    if (node.data !== model.data) node.data = model.data;
    return;
  }
  // The content security policy forbids setting styles as an attribute. After this, those attributes are equal.
  for (const name of [...node.style]) node.style.removeProperty(name);
  for (const name of model.style) node.style.setProperty(name, model.style.getPropertyValue(name));
  for (const name of new Set([...node.getAttributeNames(), ...model.getAttributeNames()])) {
    const value = model.getAttribute(name);
    if (name === "open" || value === node.getAttribute(name)) continue;
    if (value === null) node.removeAttribute(name);
    else node.setAttribute(name, value);
  }
  node.listeners &&= {};
  for (const [type, listener] of Object.entries(model.listeners ?? {})) listen(node, type, listener);
  if (node.listeners?.redraw) node.dispatchEvent(new Event("redraw"));
  else patchChildren(node, model);
}
