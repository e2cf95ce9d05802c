// Make table columns sortable. Rows stay within their block (models, trivial baselines, upper bound).
"use strict";
document.documentElement.classList.add("js");
for (const table of document.querySelectorAll("table.sortable")) {
  const headers = [...table.tHead.rows[0].cells];
  headers.forEach((header, column) => {
    const target = header.querySelector(".head") || header;
    const button = document.createElement("button");
    button.type = "button";
    button.append(...target.childNodes);
    target.append(button);
    button.addEventListener("click", () => {
      const previous = header.getAttribute("aria-sort");
      const bestFirst = header.dataset.better === "higher" ? "descending" : "ascending";
      const order = previous === bestFirst ? (bestFirst === "ascending" ? "descending" : "ascending") : bestFirst;
      for (const other of headers) other.removeAttribute("aria-sort");
      header.setAttribute("aria-sort", order);
      for (const body of table.tBodies) sortRows(body, column, order === "ascending" ? 1 : -1);
    });
  });
}

function sortRows(body, column, sign) {
  const rows = [...body.rows].filter((row) => !row.classList.contains("block"));
  const key = (row) => {
    const cell = row.cells[column];
    return cell.dataset.value === undefined ? cell.textContent.trim() : cell.dataset.value === "" ? null : Number(cell.dataset.value);
  };
  rows.sort((a, b) => {
    const [x, y] = [key(a), key(b)];
    if (x === null || y === null) return (x === null) - (y === null);
    return sign * (typeof x === "number" && typeof y === "number" ? x - y : String(x).localeCompare(String(y), "en", { numeric: true }));
  });
  body.append(...rows);
}

// Expand a collapsed section when a link points to it.
function openTarget() {
  const target = location.hash.length > 1 && !location.hash.includes("?") && document.getElementById(location.hash.slice(1));
  if (target && target.tagName === "DETAILS") target.open = true;
  if (target) target.scrollIntoView();
}
addEventListener("hashchange", openTarget);
addEventListener("load", openTarget);
