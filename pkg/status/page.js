"use strict";

// Replaces the page's content every five seconds. A reload would drop a selection, and would end at the first error.
async function refresh() {
  try {
    const response = await fetch(location.href, {cache: "no-store", signal: AbortSignal.timeout(10000)});
    const next = new DOMParser().parseFromString(await response.text(), "text/html");
    const main = next.querySelector("main");
    if (!response.ok || !main) throw new Error(response.statusText);
    document.title = next.title;
    const inUse = !getSelection().isCollapsed || document.querySelector("button:focus-visible");
    if (!inUse) document.querySelector("main").replaceWith(main);
    document.body.className = inUse ? "paused" : "";
    addButtons();
  } catch {
    document.title = "No answer · nova-evac";
    document.body.className = "stale";
  }
  setTimeout(refresh, 5000);
}

function addButtons() {
  for (const code of document.querySelectorAll("main > section code:not(.command > code)")) {
    const command = document.createElement("span"), button = document.createElement("button");
    command.className = "command";
    button.textContent = "Copy";
    button.onclick = () => {
      getSelection().selectAllChildren(code);
      if (!document.execCommand("copy")) return; // navigator.clipboard would need HTTPS behind a proxy
      getSelection().removeAllRanges();
      button.textContent = "Copied";
    };
    code.replaceWith(command);
    command.append(code, button);
  }
}

addButtons();
setTimeout(refresh, 5000);
