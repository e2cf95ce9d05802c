// Make table columns sortable. Rows stay within their block (models, trivial baselines, ground truth).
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
      const order = chooseNextOrder(header);
      for (const other of headers) other.removeAttribute("aria-sort");
      header.setAttribute("aria-sort", order);
      for (const body of table.tBodies) sortRows(body, column, order === "ascending" ? 1 : -1);
    });
  });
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
