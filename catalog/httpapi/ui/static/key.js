// One key: reading, writing with compare-and-set, deleting.

import { access, find, follow, path, write } from "./api.js";
import { detailsSection, indexesOf } from "./details.js";
import { confirm, facts, h, notice, preformatted, redraw } from "./dom.js";
import { crumbs, parent } from "./key-path.js";
import { lockHolder } from "./lock-holder.js";
import { may } from "./permission.js";
import { base64Of, bytesOf, hexOf, textOf } from "./value.js";

const maxValueBytes = 512 * 1024; // the agent's limit on a value, in bytes

export function keyPage(app, key, isNew) {
  const form = new KeyForm(app, key, isNew), page = new AbortController();
  access.addEventListener("change", () => form.allow(), { signal: page.signal });
  form.follow();
  return { title: isNew ? "New key" : key, up: app.key(isNew ? key : parent(key)), element: form.element, close: () => { page.abort(); form.stop.abort(); }, update() {}, unsaved: () => form.dirty };
}

class KeyForm {
  row = null; // the stored row when the form was filled
  latest = null; // the stored row now
  allowed = true; // whether the token may write, as far as is known

  constructor(app, key, isNew) {
    Object.assign(this, { app, isNew, key, dirty: false });
    this.name = h("input", { id: "key", value: key, autocomplete: "off", spellcheck: "false", maxlength: "512" });
    this.text = h("textarea", { id: "value", rows: "12", spellcheck: "false", input: () => { this.dirty = true; this.status(""); } });
    this.mode = h("select", { id: "mode", change: () => this.switchMode() }, h("option", { value: "text" }, "Text"), h("option", { value: "base64" }, "Base64"));
    this.shown = "text";
    this.statusLine = h("p", { role: "status", class: "dim" });
    this.about = h("div", { class: "key-facts" });
    this.hex = preformatted("", { class: "hex", hidden: true, role: "group", "aria-label": "Bytes" });
    this.conflict = h("div", { class: "conflict", role: "alert" });
    this.save = h("button", { type: "submit", class: "primary write" }, isNew ? "Create" : "Save");
    this.drop = h("button", { type: "button", class: "danger write", click: () => this.delete() }, "Delete");
    const heading = isNew ? "New key" : crumbs(app, key);
    this.element = h("section", null, h("h1", null, heading), this.about,
      h("form", { class: "edit", submit: (event) => { event.preventDefault(); this.store(this.row?.ModifyIndex ?? 0); } },
        isNew && h("label", { for: "key" }, "Key"), isNew && this.name,
        h("div", { class: "line" }, h("label", { for: "value" }, "Value"), h("label", null, "as ", this.mode)),
        this.text, this.hex,
        h("div", { class: "actions" }, this.save, isNew ? null : this.drop), this.statusLine),
      this.conflict);
    this.allow();
  }

  follow() {
    this.stop = new AbortController();
    if (this.isNew) return;
    follow(this.path, this.stop.signal, (rows) => this.onUpdate(rows?.[0] ?? null), (error) => { this.app.showError("kv", error); this.refuse(error); });
    may([{ Resource: "key", Access: "write", Segment: this.key }]).then(([allowed]) => {
      if (allowed) return;
      this.status("You need the permission key:write to change this key.");
      this.refuse({ byToken: true });
    });
  }

  // refuse disables the form if the token may not change the key.
  refuse(error) {
    if (!error?.byToken || this.isNew) return;
    this.allowed = false;
    this.allow();
  }

  get path() { return `/v1/kv/${encodeURIComponent(this.isNew ? this.name.value : this.key)}`; }

  allow() {
    const locked = !access.writable || !this.allowed;
    for (const b of [this.save, this.drop]) b.disabled = locked;
    this.text.readOnly = locked;
  }

  status(text) { this.statusLine.textContent = text; }

  // onUpdate handles a new version from the agent. It never overwrites unsaved edits.
  onUpdate(row) {
    this.latest = row;
    if (this.dirty && this.row?.ModifyIndex !== row?.ModifyIndex) return this.status("Someone else has changed this key. Saving shows both versions.");
    if (!this.dirty && this.row?.ModifyIndex !== row?.ModifyIndex || !this.about.firstChild) this.fill(row);
  }

  fill(row) {
    this.row = row;
    this.dirty = false;
    const bytes = bytesOf(row?.Value), text = textOf(bytes);
    this.shown = this.mode.value = text === null ? "base64" : "text";
    this.mode.options[0].disabled = text === null;
    this.text.value = text ?? base64Of(bytes);
    this.hex.hidden = text !== null;
    this.hex.textContent = text === null ? hexOf(bytes) : "";
    this.drop.hidden = !row;
    this.describe(row, `${bytes.length} ${bytes.length === 1 ? "byte" : "bytes"}${text === null ? ", not text" : ""}`);
  }

  // describe shows what is known about the key besides its value. The holder of a lock takes another request.
  async describe(row, size) {
    if (!row) return redraw(this.about, h("p", { class: "empty" }, "This key does not exist. Saving creates it."));

    const show = (holder) => redraw(this.about,
      facts([["Size", size], ["Locked by", holder]]),
      detailsSection([["Session ID", row.Session], ["Times locked", row.LockIndex || ""], ["Flags", row.Flags || ""], ...indexesOf(row)]));
    show(row.Session && "…");
    if (!row.Session) return;

    const sessions = await find(path("/v1/session/info/", row.Session)).catch(() => null);
    if (this.row === row) show(lockHolder(this.app, row.Session, sessions?.[0]));
  }

  // bytes returns the value in the text box. It throws for invalid Base64.
  bytes(mode = this.shown) {
    if (mode === "text") return new TextEncoder().encode(this.text.value);
    try {
      return bytesOf(this.text.value);
    } catch {
      throw new Error("The value is not valid Base64.");
    }
  }

  switchMode() {
    try {
      const bytes = this.bytes(), text = textOf(bytes);
      if (this.mode.value === "text" && text === null) throw new Error("These bytes cannot be edited as text without changing them.");
      this.text.value = this.mode.value === "text" ? text : base64Of(bytes);
      this.shown = this.mode.value;
    } catch (error) {
      this.mode.value = this.shown;
      this.status(error.message);
    }
  }

  // store writes the key if its ModifyIndex is still index. 0 means that it must not exist.
  async store(index) {
    try {
      const bytes = this.bytes();
      if (this.isNew && !this.name.value) throw new Error("Enter a key.");
      if (bytes.length > maxValueBytes) throw new Error(`The value has ${bytes.length} bytes. The limit is ${maxValueBytes}.`);
      const flags = (this.latest ?? this.row)?.Flags ?? 0;
      if (!await write("PUT", `${this.path}?cas=${index}&flags=${flags}`, bytes)) return await this.showConflict(bytes);
      this.conflict.replaceChildren();
      this.dirty = false;
      notice("kv", "");
      if (this.isNew) return this.app.go(this.app.key(this.name.value));
      this.fill((await find(this.path))?.[0] ?? null);
      this.status("Saved.");
    } catch (error) {
      this.status("");
      this.refuse(error);
      notice("kv", `Not saved: ${error.message}`);
    }
  }

  // showConflict shows the user's value next to the stored one.
  async showConflict(mine) {
    const now = (await find(this.path))?.[0] ?? null, theirs = bytesOf(now?.Value);
    this.latest = now;
    const show = (bytes) => preformatted(textOf(bytes) ?? hexOf(bytes));
    const keep = h("button", { type: "button", class: "danger write", click: () => this.store(now?.ModifyIndex ?? 0) }, "Overwrite with mine");
    this.conflict.replaceChildren(h("h2", null, this.isNew ? "This key already exists" : "Someone else has changed this key"), h("p", null, "Nothing was saved. Choose which version to keep."),
      h("div", { class: "versions" },
        h("div", null, h("h3", null, "Yours"), show(mine), keep),
        h("div", null, h("h3", null, now ? "Stored now" : "Deleted"), now ? show(theirs) : h("p", { class: "empty" }, "The key no longer exists."),
          h("button", { type: "button", click: () => { this.conflict.replaceChildren(); this.fill(now); this.status("Loaded the stored version."); } }, "Keep the stored one"))));
    this.status("");
    keep.focus();
  }

  async delete() {
    const row = this.row;
    if (!await confirm("Delete this key?", this.key, "Delete")) return;
    this.stop.abort(); // do not report our own delete as a change
    try {
      if (!await write("DELETE", `${this.path}?cas=${row.ModifyIndex}`)) {
        this.follow();
        return this.status("Not deleted: someone else has changed this key.");
      }
      this.dirty = false;
      this.app.go(this.app.key(parent(this.key)));
    } catch (error) {
      this.follow();
      notice("kv", `Not deleted: ${error.message}`);
    }
  }
}
