// The token that the page sends, kept in the storage of this tab.

const storageKey = "muster.token";
let secret = "";
try { secret = sessionStorage.getItem(storageKey) ?? ""; } catch { /* storage may be disabled; the page then has no token */ }

export const hasToken = secret !== "";

export const tokenSource = 'On the first server, "sudo muster acl token create -policy-name ui" prints one as its SecretID.';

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
