// @ts-check
"use strict";

// Asks for new messages, one request at a time. A paused or hidden page asks for none.

const rows = /** @type {HTMLElement} */ (document.querySelector("#messages tbody"));
const pause = /** @type {HTMLElement} */ (document.getElementById("pause"));
const live = () => /** @type {HTMLElement} */ (document.getElementById("live"));
const user = (/** @type {Document} */ page) => page.querySelector(".user")?.textContent;
let paused = false;

/** @param {string} kind @param {string} text */
function say(kind, text) {
  Object.assign(live().children[0], { className: "state " + kind, textContent: text });
}

/** Adds the next messages. It throws if another attempt may succeed.
 * @returns {Promise<string>} why following has ended, or ""
 */
async function step() {
  const response = await fetch(live().dataset.next ?? "", { signal: AbortSignal.timeout(60_000) });
  const page = new DOMParser().parseFromString(await response.text(), "text/html");
  // After a logout, a console that needs no login would go on as ANONYMOUS.
  const otherUser = response.ok && user(page) !== user(document);
  if (response.redirected || otherUser) return "Your session has ended. Load the page again.";
  const next = page.getElementById("live");
  if (!next) {
    const reason = page.querySelector(".lead")?.textContent || `The status is ${response.status}.`;
    if (response.status >= 500) throw reason;
    return reason;
  }
  if (paused) return ""; // the next step gets these messages again
  const found = page.querySelectorAll("#messages tbody tr:not(.none)");
  if (found.length > 0) rows.querySelector(".none")?.remove();
  rows.prepend(...found);
  while (rows.children.length > Number(next.dataset.keep)) rows.lastElementChild?.remove();
  const notes = page.querySelector("#decoding .notes");
  if (notes) document.getElementById("decoding")?.replaceChildren(notes);
  live().replaceWith(next);
  return "";
}

async function follow() {
  let wait = 1000;
  try {
    const end = paused || document.hidden ? "" : await step();
    if (end) {
      pause.hidden = true;
      return say("bad", "Stopped. " + end);
    }
    if (Number(live().dataset.left) > 0) wait = 200;
  } catch (reason) {
    say("warn", "Retrying. " + (typeof reason === "string" ? reason : "The broker does not respond."));
    wait += 2000 * Math.random();
  }
  setTimeout(follow, wait);
}

pause.hidden = false;
pause.addEventListener("click", () => {
  paused = !paused;
  pause.textContent = paused ? "Resume" : "Pause";
  say(paused ? "idle" : "ok", paused ? "Paused" : "Live");
});
follow();
