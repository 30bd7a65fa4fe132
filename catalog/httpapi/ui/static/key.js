// The page of one key: reading, writing with compare-and-set, deleting.

import { access, find, follow, path, write } from "./api.js";
import { detailsSection, indexesOf } from "./details.js";
import { confirm, facts, h, notice, redraw } from "./dom.js";
import { Conflict } from "./key-conflict.js";
import { crumbs, keyLink, parent, whyUnreachable } from "./key-path.js";
import { lockHolder } from "./lock-holder.js";
import { may } from "./permission.js";
import { base64Of, bytesOf } from "./value.js";
import { ValueBox } from "./value-box.js";

/** @typedef {{Key: string, Value: string | null, Flags: number | string, ModifyIndex: number, Session?: string}} Row */

const maxValueBytes = 512 * 1024; // the agent's limit on a value, in bytes

export function keyPage(app, key, isNew) {
  const title = isNew ? "New key" : key;
  const up = app.key(isNew ? key : folderOf(key));

  const problem = !isNew && whyUnreachable(key);
  if (problem) {
    const element = h("section", null, h("h1", null, crumbs(app, key)), h("p", { class: "empty" }, problem));
    return { title, up, element, close() {}, update() {} };
  }

  const form = new KeyForm(app, key, isNew), page = new AbortController();
  access.addEventListener("change", () => form.allow(), { signal: page.signal });
  form.follow();
  return { title, up, element: form.element, close: () => { page.abort(); form.stop.abort(); }, update() {}, unsaved: () => form.dirty };
}

// folderOf returns the folder that lists a key. A key that ends in a slash is listed in the folder of its own name.
const folderOf = (key) => (key.endsWith("/") ? key : parent(key));

const pathOf = (key) => path("/v1/kv/", key);
const read = async (key) => (await find(pathOf(key)))?.[0] ?? null;
const holds = (row, bytes) => row !== null && (row.Value ?? "") === base64Of(bytes);

class KeyForm {
  /** @type {Row | null} the stored version that the user's edit is based on */
  row = null;
  dirty = false;
  edits = 0; // counts the user's changes, which tells whether there were any during a save
  saving = false;
  sent = null; // {bytes, edits} of a save whose result has not been seen yet
  lostSave = null; // the key of a save whose reply was lost
  allowed = true; // whether the token may write, as far as is known

  constructor(app, key, isNew) {
    Object.assign(this, { app, isNew, key, loaded: isNew });
    this.name = h("input", { id: "key", value: key, autocomplete: "off", spellcheck: "false", maxlength: "512", input: () => this.onRename() });
    this.value = new ValueBox(() => this.onEdit(), (text) => this.status(text));
    this.statusLine = h("p", { role: "status", class: "dim" });
    this.about = h("div", { class: "key-facts" });
    this.conflict = new Conflict();
    this.save = h("button", { type: "submit", class: "primary write" }, isNew ? "Create" : "Save");
    this.drop = h("button", { type: "button", class: "danger write", click: () => this.delete() }, "Delete");

    const submit = (event) => {
      event.preventDefault();
      this.store(this.row?.Key === this.target ? this.row : null);
    };
    this.element = h("section", null, h("h1", null, isNew ? "New key" : crumbs(app, key)), this.about,
      h("form", { class: "edit", submit },
        isNew && h("label", { for: "key" }, "Key"), isNew && this.name, this.value.elements,
        h("div", { class: "actions" }, this.save, isNew ? null : this.drop), this.statusLine),
      this.conflict.element);
    this.allow();
  }

  // target is the key that a save writes. An input would drop the line breaks of an existing name.
  get target() { return this.isNew ? this.name.value : this.key; }

  follow() {
    this.stop = new AbortController();
    if (this.isNew) return;

    follow(pathOf(this.key), this.stop.signal, (rows) => this.onUpdate(rows?.[0] ?? null), (error) => {
      this.app.showError("kv", error);
      this.refuse(error);
    });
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

  allow() {
    const locked = !access.writable || !this.allowed || !this.loaded;
    for (const b of [this.save, this.drop]) b.disabled = locked;
    this.value.readOnly = locked;
  }

  status(text) { this.statusLine.textContent = text; }

  onEdit() {
    this.dirty = true;
    this.edits++;
    this.status("");
    this.conflict.showMine(this.value);
  }

  onRename() {
    this.edits++;
    this.conflict.close();
    this.status("");
    notice("kv", "");
  }

  // onUpdate handles a new version from the agent. It never overwrites unsaved edits.
  onUpdate(row) {
    if (this.loaded && this.row?.ModifyIndex === row?.ModifyIndex) return;

    if (!this.dirty) {
      this.fill(row);
    } else if (this.sent && holds(row, this.sent.bytes)) {
      this.onSaved(row, this.sent.edits);
    } else if (!this.saving) { // otherwise the save finds out
      this.status("Someone else has changed this key. Saving shows both versions.");
    }
  }

  fill(row) {
    this.dirty = false;
    this.loaded = true;
    this.value.set(bytesOf(row?.Value));
    this.baseOn(row);
    this.allow();
  }

  // baseOn makes a stored version the one that the next save replaces, and shows what is known about it.
  async baseOn(row) {
    this.row = row;
    this.drop.hidden = !row;
    if (!row) return redraw(this.about, h("p", { class: "empty" }, "This key does not exist. Saving creates it."));

    const show = (holder) => redraw(this.about,
      facts([["Size", ValueBox.describe(bytesOf(row.Value))], ["Locked by", holder]]),
      detailsSection([["Session ID", row.Session], ["Times locked", row.LockIndex || ""], ["Flags", row.Flags || ""], ...indexesOf(row)]));
    show(row.Session && "…");
    if (!row.Session) return;

    const holder = await this.holderOf(row);
    if (this.row === row) show(holder);
  }

  async holderOf({ Session }) {
    const sessions = await find(path("/v1/session/info/", Session)).catch(() => null);
    return lockHolder(this.app, Session, sessions?.[0]);
  }

  /**
   * store writes the key, if its stored version is still the given one.
   *
   * @param {{ModifyIndex: number, Flags: number | string} | null} replaced null if the key must not exist
   */
  async store(replaced) {
    if (this.saving) return;

    this.saving = true;
    try {
      await this.#store(this.target, this.value.bytes(), replaced ?? { ModifyIndex: 0, Flags: 0 });
      notice("kv", "");
    } catch (error) {
      this.status("");
      this.refuse(error);
      notice("kv", `Not saved: ${error.message}`);
    } finally {
      this.saving = false;
    }
  }

  async #store(key, bytes, { ModifyIndex, Flags }) {
    const problem = key === "" ? "Enter a key." : whyUnreachable(key);
    if (problem) throw new Error(problem);
    if (bytes.length > maxValueBytes) throw new Error(`The value has ${bytes.length} bytes. The limit is ${maxValueBytes}.`);

    const edits = this.edits;
    this.sent = { bytes, edits };

    let written = false, failure = null;
    try {
      written = await write("PUT", `${pathOf(key)}?cas=${ModifyIndex}&flags=${Flags}`, bytes);
    } catch (error) {
      if (error.status < 500 || error.status === 507) throw error;
      failure = error;
      this.lostSave = key;
    }
    if (written && this.isNew && this.edits === edits) return this.leaveFor(keyLink(this.app, key));

    // A write may have taken effect although its reply was lost, so what is stored decides.
    const stored = await read(key).catch((error) => {
      if (written) return undefined;
      throw failure ?? new Error(`the result is unknown, so save again. ${error.message}`);
    });
    if (stored === undefined) return this.status("Saved, but the stored version could not be read back.");

    const isOthers = this.isNew && !written && this.lostSave !== key; // an equal value does not make the key ours
    if (holds(stored, bytes) && !isOthers) return this.onSaved(stored, edits);
    if (failure) throw failure;
    if (written && this.edits === edits) return this.onSaved(stored, edits); // a later write has replaced it already
    if (written) return this.status("The earlier version was saved, and someone else has changed the key since. What you have typed is not saved.");
    if (key === this.target) this.showConflict(key, stored, Flags);
  }

  // onSaved keeps whatever the user has typed since the save began.
  onSaved(stored, edits) {
    this.sent = null;
    this.lostSave = null;
    this.conflict.close();
    notice("kv", "");

    if (this.edits !== edits) {
      this.baseOn(stored);
      this.status("The earlier version is stored. What you have typed since is not saved.");
    } else if (this.isNew) {
      this.leaveFor(keyLink(this.app, stored.Key));
    } else {
      this.fill(stored);
      this.status("Saved.");
    }
  }

  leaveFor(link) {
    this.dirty = false;
    if (this.element.isConnected) this.app.go(link);
  }

  // showConflict lets the user choose between two versions. flags are those to keep if the key has been deleted.
  showConflict(key, stored, flags) {
    this.status("");
    this.conflict.open({
      title: this.isNew ? "This key already exists" : "Someone else has changed this key",
      theirs: stored && bytesOf(stored.Value),
      overwrite: () => this.store(stored ?? { ModifyIndex: 0, Flags: flags }),
      keep: () => this.loadStored(key),
    });
    this.conflict.showMine(this.value);
  }

  async loadStored(key) {
    if (this.isNew) return this.leaveFor(keyLink(this.app, key));

    try {
      this.fill(await read(key));
      this.conflict.close();
      this.status("Loaded the stored version.");
    } catch (error) {
      notice("kv", `Not loaded: ${error.message}`);
    }
  }

  async delete() {
    const row = this.row;
    const warning = row.Session && h("p", { class: "bad" }, "It is locked by ", await this.holderOf(row), ". The holder loses the lock if you delete it.");
    if (!await confirm("Delete this key?", this.key, "Delete", warning)) return;

    this.stop.abort(); // do not report our own delete as a change
    try {
      if (await write("DELETE", `${pathOf(this.key)}?cas=${row.ModifyIndex}`)) return this.leaveFor(this.app.key(folderOf(this.key)));
      this.status("Not deleted: someone else has changed this key.");
    } catch (error) {
      notice("kv", `Not deleted: ${error.message}`);
    }
    this.follow();
  }
}
