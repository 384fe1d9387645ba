// @ts-check
"use strict";

// Goes on with a search for messages until it has found a page full of them, or the user stops it.
// Without this script, the link "Go on" does one step.

const most = 50;

/** @returns {HTMLElement | null} */
const progress = () => document.getElementById("progress");

/** Adds the messages of another page, and shows its progress instead of the present one.
 * @param {Document} page
 * @returns {boolean} whether the page had any progress to show
 */
function add(page) {
  const next = page.getElementById("progress");
  if (!next) return false;
  const rows = document.querySelector("#messages tbody");
  const found = page.querySelectorAll("#messages tbody tr:not(.none)");
  if (found.length > 0 || !next.dataset.next) rows?.querySelector(".none")?.remove();
  rows?.append(...found);
  if (!next.dataset.next && rows?.children.length === 0) {
    rows.append(...page.querySelectorAll("#messages tbody tr"));
  }
  const notes = page.querySelector("#decoding .notes");
  if (notes) document.getElementById("decoding")?.replaceChildren(notes);
  progress()?.replaceWith(next);
  return true;
}

async function search() {
  const stop = document.createElement("button");
  stop.textContent = "Stop";
  const stopped = new AbortController();
  stop.addEventListener("click", () => stopped.abort());
  try {
    for (;;) {
      const next = progress()?.dataset.next;
      const found = document.querySelectorAll("#messages tbody tr:not(.none)").length;
      if (!next || found >= most) return;
      progress()?.append(stop);
      const response = await fetch(next, { signal: stopped.signal });
      if (!response.ok || !add(new DOMParser().parseFromString(await response.text(), "text/html"))) return;
    }
  } catch {
    // The user has stopped the search, or the broker does not respond. The link still works.
  } finally {
    stop.remove();
  }
}

search();
