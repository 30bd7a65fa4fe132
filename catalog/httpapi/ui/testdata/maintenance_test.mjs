// Run with node and the path of maintenance.js as a module.
import assert from "node:assert/strict";
import { pathToFileURL } from "node:url";

const { command, quoted } = await import(pathToFileURL(process.argv[2]));

// Any name is quoted as one shell word.
for (const [word, want] of [["web-1", "web-1"], ["a b", "'a b'"], ["$(reboot)", "'$(reboot)'"], ["it's", "'it'\\''s'"], ["", "''"], ["a\nb", "'a\nb'"]]) assert.equal(quoted(word), want);
assert.equal(command("web-1", false), "muster maint -enable -reason 'why' -service web-1");
assert.equal(command("x;y", true), "muster maint -disable -service 'x;y'");
assert.equal(command("", true), "muster maint -disable");
