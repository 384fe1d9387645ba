// @ts-check
"use strict";

// Shows the values at one moment of a plot: where the pointer is, or where the arrow keys lead. It reads
// them from the table below the plot, which everybody can also open.

/** @param {HTMLElement} figure */
function follow(figure) {
  const drawing = figure.querySelector(".drawing svg");
  const cursor = figure.querySelector(".cursor");
  const reading = figure.querySelector("output");
  const rows = [...figure.querySelectorAll("tbody tr")].reverse(); // the oldest first
  const names = [...figure.querySelectorAll("thead th")].map((cell) => cell.textContent);
  if (!drawing || !cursor || !reading || rows.length === 0) return;
  let at = -1;

  /** @param {number} index */
  const show = (index) => {
    at = Math.min(Math.max(index, 0), rows.length - 1);
    const x = String((1000 * at) / Math.max(rows.length - 1, 1));
    cursor.setAttribute("x1", x);
    cursor.setAttribute("x2", x);
    cursor.removeAttribute("hidden");
    const cells = [...rows[at].children].map((cell) => cell.textContent);
    reading.textContent = cells[0] + " · " + cells.slice(1).map((value, i) => `${names[i + 1]} ${value}`).join(" · ");
  };
  const hide = () => {
    at = -1;
    cursor.setAttribute("hidden", "");
    reading.textContent = "";
  };

  drawing.addEventListener("pointermove", (event) => {
    const box = drawing.getBoundingClientRect();
    show(Math.round(((event.clientX - box.left) / box.width) * (rows.length - 1)));
  });
  drawing.addEventListener("pointerleave", hide);
  drawing.addEventListener("blur", hide);
  drawing.addEventListener("keydown", (event) => {
    const last = rows.length - 1;
    const from = at < 0 ? last + 1 : at;
    const to = { ArrowLeft: from - 1, ArrowRight: from + 1, PageUp: from - 10, PageDown: from + 10, Home: 0, End: last }[event.key];
    if (to !== undefined) {
      event.preventDefault();
      show(to);
    } else if (event.key === "Escape") {
      hide();
    }
  });
}

document.querySelectorAll("figure.plot").forEach((figure) => follow(/** @type {HTMLElement} */ (figure)));
