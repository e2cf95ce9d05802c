// Prepare the page for printing. Paper cannot scroll, so a wide table is split into several that repeat its first column.
"use strict";
const PRINTED_WIDTH = 960; // In pixels, between the margins of a US Letter page in landscape. A4 is wider.

// Return the width that each column needs with the styles of `.printed`, whatever the size of the window.
function measureColumns(table) {
  const probe = copyColumns(table, [...table.tHead.rows[0].cells].keys());
  probe.style.cssText = "display: table; width: min-content";
  table.after(probe);
  const widths = [...probe.tHead.rows[0].cells].map((cell) => cell.offsetWidth);
  probe.remove();
  return widths;
}

// Return the columns of each part. A column stays with the previous one if it only has its differences.
function splitColumns(table) {
  const widths = measureColumns(table);
  const groups = [];
  for (const [column, header] of [...table.tHead.rows[0].cells].entries()) {
    if (groups.length > 1 && header.textContent.trim().startsWith("Δ")) groups.at(-1).push(column);
    else groups.push([column]);
  }
  const [first, ...others] = groups;
  const fits = (columns) => columns.reduce((sum, column) => sum + widths[column], 0) <= PRINTED_WIDTH;
  const parts = [];
  for (const group of others) {
    if (parts.length && fits([...parts.at(-1), ...group])) parts.at(-1).push(...group);
    else parts.push([...first, ...group]);
  }
  return parts;
}

function copyColumns(table, columns) {
  const kept = new Set(columns);
  const copy = table.cloneNode(true);
  copy.classList.add("printed");
  for (const row of copy.rows) {
    if (row.classList.contains("block")) row.cells[1].colSpan = kept.size - 1;
    else row.replaceChildren(...[...row.cells].filter((_, column) => kept.has(column)));
  }
  return copy;
}

function removePrintedTables() {
  for (const copy of document.querySelectorAll("table.printed")) copy.remove();
}

addEventListener("beforeprint", () => {
  removePrintedTables();
  for (const table of document.querySelectorAll(".scroll > table")) {
    if (table.closest("details:not([open])")) continue;
    const parts = splitColumns(table).map((columns) => copyColumns(table, columns));
    for (const part of parts.slice(1)) part.deleteCaption();
    table.after(...parts);
  }
});
addEventListener("afterprint", removePrintedTables);

// Printing does not wait for lazy images, so those of the open sections are loaded ahead.
function loadOpenImages() {
  for (const image of document.querySelectorAll("img[loading=lazy]")) {
    if (!image.closest("details:not([open])")) image.loading = "eager";
  }
}
addEventListener("DOMContentLoaded", loadOpenImages);
addEventListener("toggle", loadOpenImages, { capture: true });
