// Make table columns sortable. Rows stay within their block (models, trivial baselines, ground truth).
"use strict";
document.documentElement.classList.add("js");
const sortableHeaders = [...document.querySelectorAll("table.sortable thead th")];
const appliedSorts = []; // In their order, since an earlier sort breaks the ties of a later one.
sortableHeaders.forEach((header, index) => {
  const target = header.querySelector(".head") || header;
  const button = document.createElement("button");
  button.type = "button";
  button.append(...target.childNodes);
  target.append(button);
  button.addEventListener("click", () => applySort({ index, order: chooseNextOrder(header) }));
});

function applySort({ index, order }) {
  const header = sortableHeaders[index];
  for (const other of header.parentElement.cells) other.removeAttribute("aria-sort");
  header.setAttribute("aria-sort", order);
  for (const body of header.closest("table").tBodies) sortRows(body, header.cellIndex, order === "ascending" ? 1 : -1);
  appliedSorts.push({ index, order });
}

// The first click puts the best value first, and the second click reverses the order.
function chooseNextOrder(header) {
  const [bestFirst, worstFirst] = header.dataset.better === "higher" ? ["descending", "ascending"] : ["ascending", "descending"];
  return header.getAttribute("aria-sort") === bestFirst ? worstFirst : bestFirst;
}

// Return the number of a numeric cell, null if that number is missing, or the text of any other cell.
function getSortKey(cell) {
  const { value } = cell.dataset;
  if (value === undefined) return cell.textContent.trim();
  if (value === "") return null;
  return Number(value);
}

function sortRows(body, column, sign) {
  const rows = [...body.rows].filter((row) => !row.classList.contains("block"));
  rows.sort((a, b) => {
    const x = getSortKey(a.cells[column]);
    const y = getSortKey(b.cells[column]);
    if (x === null || y === null) return (x === null) - (y === null); // Missing values come last in both orders.
    if (typeof x === "number" && typeof y === "number") return sign * (x - y);
    return sign * String(x).localeCompare(String(y), "en", { numeric: true });
  });
  body.append(...rows);
}
