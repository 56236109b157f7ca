"use strict";

// A selection keeps the cards as they are for at most this many milliseconds. The banners never pause.
const maxPause = 30000;
let shownAt = Date.now();

// Replaces the page's content every five seconds. A reload would drop a selection, and would end at the first error.
async function refresh() {
  try {
    const response = await fetch(location.href, {cache: "no-store", signal: AbortSignal.timeout(10000)});
    const next = new DOMParser().parseFromString(await response.text(), "text/html");
    const main = next.querySelector("main");
    if (!response.ok || !main) throw new Error(response.statusText);
    document.title = next.title;
    const isPaused = !getSelection().isCollapsed && Date.now() - shownAt < maxPause;
    if (isPaused) document.querySelector("#banners").replaceWith(main.querySelector("#banners"));
    else show(main);
    document.body.className = isPaused ? "paused" : "";
  } catch {
    document.title = "No answer · nova-evac";
    document.body.className = "stale";
  }
  setTimeout(refresh, 5000);
}

// Replaces the content, and keeps the keyboard's focus on the button of the same command.
function show(main) {
  const commandOf = button => button?.previousSibling.textContent;
  const focused = commandOf(document.querySelector(".command > button:focus"));
  document.querySelector("main").replaceWith(main);
  shownAt = Date.now();
  addButtons();
  [...document.querySelectorAll(".command > button")].find(b => commandOf(b) === focused)?.focus({preventScroll: true});
}

// A command with a placeholder gets no button, because it would not run.
function addButtons() {
  for (const code of document.querySelectorAll("main > section code")) {
    if (code.querySelector("var")) continue;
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
