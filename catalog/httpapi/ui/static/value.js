// KV values are arbitrary bytes. They are shown as text only if that is lossless.

// bytesOf decodes Base64. null gives no bytes.
export function bytesOf(base64) {
  return Uint8Array.from(atob((base64 ?? "").replace(/\s+/g, "")), (c) => c.charCodeAt(0));
}

export function base64Of(bytes) {
  let text = "";
  for (let i = 0; i < bytes.length; i += 8192) text += String.fromCharCode(...bytes.subarray(i, i + 8192));
  return btoa(text);
}

// textOf decodes bytes as text. It returns null if an edit would change them, as it would with mixed line ends.
export function textOf(bytes) {
  try {
    const text = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true }).decode(bytes);
    return /[\u0000-\u0008\u000a-\u001f\u007f]/.test(text.replaceAll(lineEndOf(text), "")) ? null : text;
  } catch {
    return null;
  }
}

export function lineEndOf(text) { return text.includes("\r\n") ? "\r\n" : "\n"; }

// bytesOfText encodes the content of a text box, whose lines always end in a line feed.
export function bytesOfText(text, lineEnd) { return new TextEncoder().encode(text.replaceAll("\n", lineEnd)); }

// hexOf returns a hex dump of the first bytes.
export function hexOf(bytes, limit = 512) {
  const lines = [];
  for (let i = 0; i < Math.min(bytes.length, limit); i += 16) {
    const row = [...bytes.subarray(i, i + 16)];
    lines.push(`${i.toString(16).padStart(6, "0")}  ${row.map((b) => b.toString(16).padStart(2, "0")).join(" ").padEnd(47)}  ${row.map((b) => (b > 31 && b < 127 ? String.fromCharCode(b) : ".")).join("")}`);
  }
  return lines.join("\n") + (bytes.length > limit ? `\n… ${bytes.length} bytes` : "");
}
