// A table of any length that renders only the visible rows.

import { access, noResults } from "./api.js";
import { h, redraw } from "./dom.js";

const overscan = 8; // rows rendered above and below the visible ones
export const narrow = matchMedia("(width < 45rem)"); // as in style.css

// List shows items. columns are {title, class}. cells(item) returns the cell contents. A click on a row follows its
// first link. key(item) identifies an item across updates. On a narrow screen, the cells of class "wide" move into a
// second line of the first cell.
export class List {
  constructor({ label, columns, cells, key, empty }) {
    Object.assign(this, { cells, key, items: [], first: 0, last: 0, columns, nothing: empty });
    this.body = h("tbody");
    this.table = h("table", { class: "list", "aria-label": label },
      h("thead", null, h("tr", null, columns.map((c) => h("th", { scope: "col", class: c.class }, c.title)))), this.body);
    this.note = h("p", { class: "empty", hidden: true });
    this.element = h("div", { class: "rows", tabindex: "-1" }, this.table, this.note);
    this.wide = columns.map((c) => /\bwide\b/.test(c.class));
    this.element.classList.toggle("tall", this.wide.includes(true));
    this.element.addEventListener("scroll", () => this.#moved(), { passive: true });
    this.body.addEventListener("click", (event) => {
      if (event.target.closest("a, button") || String(getSelection())) return;
      event.target.closest("tr")?.querySelector("a")?.click();
    });
    this.sizes = new ResizeObserver(() => { this.rowHeight = null; this.#draw(); });
    this.sizes.observe(this.element);
    access.addEventListener("change", this.#explain);
  }

  close() {
    this.sizes.disconnect();
    access.removeEventListener("change", this.#explain);
  }

  #explain = () => { this.note.textContent = this.items.length ? "" : noResults(this.nothing); };

  // set replaces the items and keeps the scroll position.
  set(items) {
    this.items = items;
    this.note.hidden = items.length > 0;
    this.#explain();
    this.table.setAttribute("aria-rowcount", items.length + 1);
    this.#draw();
    if (this.#resumeAt) this.resume(...this.#resumeAt);
  }

  // move moves the focus by a number of rows. If no row has the focus, it goes to the first.
  move(by) {
    if (this.items.length === 0) return;
    const at = this.#focused();
    const to = at < 0 ? 0 : Math.min(Math.max(at + by, 0), this.items.length - 1);
    const height = this.#height(), head = this.table.tHead.offsetHeight;
    const top = to * height, viewport = this.element.clientHeight - head;
    if (top < this.element.scrollTop) this.element.scrollTop = top;
    else if (top + height > this.element.scrollTop + viewport) this.element.scrollTop = top + height - viewport;
    this.#draw();
    this.body.querySelector(`tr[aria-rowindex="${to + 2}"] a`)?.focus({ preventScroll: true });
  }

  #resumeAt = null;

  // resume restores the scroll position and focuses the row with the key. If the items are still loading, it does so later.
  resume(top, key) {
    this.#resumeAt = this.items.length > 0 ? null : [top, key];
    this.element.scrollTop = top;
    this.#draw();
    if (key !== undefined) [...this.body.rows].find((r) => r.dataset.key === key)?.querySelector("a")?.focus({ preventScroll: true });
  }

  #focused() {
    const row = document.activeElement?.closest?.("tr[aria-rowindex]");
    return row && this.body.contains(row) ? Number(row.getAttribute("aria-rowindex")) - 2 : -1;
  }

  #height() {
    this.rowHeight ??= parseFloat(getComputedStyle(this.element).getPropertyValue("--row")) || 44;
    return this.rowHeight;
  }

  #range() {
    const height = this.#height();
    const first = Math.max(0, Math.floor(this.element.scrollTop / height) - overscan);
    return [first, Math.min(this.items.length, first + Math.ceil(this.element.clientHeight / height) + 2 * overscan)];
  }

  #moved() {
    const [first, last] = this.#range();
    if (first < this.first && this.first > 0 || last > this.last) this.#draw();
  }

  #draw() {
    [this.first, this.last] = this.#range();
    const rows = this.items.slice(this.first, this.last).map((item, i) => {
      const cells = narrow.matches ? this.#fold(this.cells(item)) : this.cells(item);
      return h("tr", { "aria-rowindex": this.first + i + 2, "data-key": this.key(item) },
        cells.map((c, n) => h(n === 0 ? "th" : "td", { scope: n === 0 && "row", class: this.columns[n].class }, h("div", { class: "cell", title: titleOf(c) }, c))));
    });
    redraw(this.body, this.#space(this.first), rows, this.#space(this.items.length - this.last));
  }

  #fold(cells) {
    const moved = cells.filter((c, n) => this.wide[n] && c?.length !== 0);
    const more = moved.length > 0 && h("span", { class: "more" }, moved.map((c, n) => [n > 0 && " · ", c]));
    return cells.map((c, n) => (n === 0 ? [c, more] : this.wide[n] ? "" : c));
  }

  #space(rows) {
    const cell = h("td"); // spans one column, because narrow screens hide some columns
    cell.style.height = `${rows * this.#height()}px`;
    return h("tr", { class: "space", "aria-hidden": "true" }, cell);
  }
}

// titleOf returns the tooltip for a cell that may be truncated: its text, or that of its link.
function titleOf(cell) {
  return typeof cell === "string" ? cell : [cell].flat(3).find((part) => part?.tagName === "A")?.textContent;
}
