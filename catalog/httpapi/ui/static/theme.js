// The colour theme: light, dark, or the system's.

const kinds = ["auto", "light", "dark"];
const signs = { auto: "◐", light: "☀", dark: "☾" };

// theme makes a button cycle through the themes, and stores the choice in the browser.
export function theme(button) {
  let kind = kinds[0];
  try { kind = kinds.includes(localStorage.theme) ? localStorage.theme : kind; } catch { /* storage may be disabled; the choice is then not saved */ }
  const set = () => {
    if (kind === "auto") delete document.documentElement.dataset.theme;
    else document.documentElement.dataset.theme = kind;
    button.textContent = signs[kind];
    button.setAttribute("aria-label", `Theme: ${kind}`);
  };
  button.addEventListener("click", () => {
    kind = kinds[(kinds.indexOf(kind) + 1) % kinds.length];
    try { localStorage.theme = kind; } catch { /* as above */ }
    set();
  });
  set();
}
