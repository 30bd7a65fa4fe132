// The token that the page sends, kept in the storage of this tab.

const storageKey = "muster.token";
let secret = "";
try { secret = sessionStorage.getItem(storageKey) ?? ""; } catch { /* storage may be disabled; the page then has no token */ }

export const hasToken = secret !== "";

export const tokenCommand = "sudo muster acl token create -policy-name ui";
export const tokenSource = `On the first server, "${tokenCommand}" prints one as its SecretID.`;

// headers returns the headers for every request.
export function headers() {
  return hasToken ? { "X-Consul-Token": secret } : {};
}

// storeToken replaces the token; "" removes it. It reloads the page, because another token may see other data.
export function storeToken(next) {
  if (next) sessionStorage.setItem(storageKey, next);
  else sessionStorage.removeItem(storageKey);
  location.reload();
}

/**
 * submitToken stores a token that the user has typed.
 *
 * @param {string} typed
 * @param {() => boolean} [mayReload] lets the user cancel
 * @returns {string} why the token cannot be stored, or ""
 */
export function submitToken(typed, mayReload = () => true) {
  const text = typed.trim();
  if (!/^[!-~]+$/.test(text)) return "A token has no spaces and no accented letters.";

  try {
    if (mayReload()) storeToken(text);
    return "";
  } catch {
    return "This browser does not store data for the page, so it cannot keep a token.";
  }
}
