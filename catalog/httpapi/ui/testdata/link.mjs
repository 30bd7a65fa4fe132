// Parses every script in a directory and resolves its imports, without running it.
// Usage: node --experimental-vm-modules link.mjs DIR
import { readdirSync, readFileSync } from "node:fs";
import { basename, join } from "node:path";
import { SourceTextModule } from "node:vm";

const dir = process.argv[2];
const names = readdirSync(dir).filter((name) => name.endsWith(".js"));
const modules = new Map(names.map((name) => [name, new SourceTextModule(readFileSync(join(dir, name), "utf8"), { identifier: name })]));
for (const module of modules.values()) {
  if (module.status === "unlinked") await module.link((specifier) => modules.get(basename(specifier)));
}
