// Gives each example of the manual a button that copies it.

const feedbackMilliseconds = 2000;

// Of a console example, only the commands are copied. The last newline is left out, so that a shell does not run the
// last command before the reader has seen it.
function textOf(example) {
  const parts = example.querySelectorAll(example.matches(".console") ? ".command" : "code");
  return Array.from(parts, (part) => part.textContent).join("").trimEnd();
}

// Browsers offer navigator.clipboard only over HTTPS and on localhost, but agents are often reached over plain HTTP.
// The older command works there too, though it can only copy what is selected.
function copyBySelection(text) {
  const focused = document.activeElement;
  const field = document.createElement("textarea");
  field.className = "unseen";
  field.readOnly = true;
  field.value = text;

  document.body.append(field);
  field.select();
  const copied = document.execCommand("copy");

  field.remove();
  focused?.focus({ preventScroll: true });
  return copied;
}

async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    return copyBySelection(text);
  }
}

function addButton(example, status) {
  const text = textOf(example);
  if (!text) {
    return;
  }

  const button = document.createElement("button");
  button.type = "button";
  button.textContent = "Copy";
  button.title = example.matches(".console") ? "Copy the commands, without prompts or output" : "Copy this example";
  example.append(button);

  let timer;
  button.addEventListener("click", async () => {
    const copied = await copy(text);
    button.textContent = copied ? "Copied" : "Failed";
    status.textContent = copied ? "Copied" : "The browser refused to copy. Select the text and copy it yourself.";

    clearTimeout(timer);
    timer = setTimeout(() => {
      button.textContent = "Copy";
      status.textContent = "";
    }, feedbackMilliseconds);
  });
}

for (const example of document.querySelectorAll(".example")) {
  addButton(example, document.getElementById("copy-status"));
}
