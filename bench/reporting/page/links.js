// Make every link lead somewhere, and let Back return to it. This script runs last, so it has the last word on scrolling.
"use strict";

// A served page cannot reach the full-size videos, which are outside the report's folder. Their names remain as text.
if (isServed) {
  for (const link of document.querySelectorAll("a[href^='file:'], a[href^='../']")) {
    if (link.matches(".file, .moment")) link.replaceWith(createElement("span", { class: link.className }, link.textContent));
    else link.remove();
  }
}

const pageLinks = [...document.querySelectorAll("header a, nav a, main a")];
const collapsibleParts = [...document.querySelectorAll("details:not(.filmstrips, #wipe-box)")]; // The URL has the others.

// Show the element that the URL points to, and expand it if it is collapsed.
function showTarget() {
  const target = location.hash.includes("?") ? null : document.querySelector(":target");
  if (target?.matches("details")) target.open = true;
  target?.scrollIntoView();
}

// The browser alone would return to a distance from the top, although the content above the link may have changed.
function returnToLink({ linkIndex, linkTop, pageTop }) {
  scrollTo(0, pageTop); // This is the only step that counts for the links of the navigation bar, which never move.
  scrollBy(0, pageLinks[linkIndex].getBoundingClientRect().top - linkTop);
  pageLinks[linkIndex].focus({ preventScroll: true });
}

addEventListener("click", (event) => {
  const link = event.target.closest("a");
  const linkIndex = pageLinks.indexOf(link);
  if (linkIndex < 0 || event.defaultPrevented || opensElsewhere(event)) return;
  const openParts = collapsibleParts.map((part) => part.open);
  const linkTop = link.getBoundingClientRect().top;
  history.replaceState({ linkIndex, linkTop, pageTop: scrollY, openParts, sorts: appliedSorts }, "");
  if (link.hash && link.href === location.href) showTarget(); // No `hashchange` follows.
});
addEventListener("hashchange", () => (history.state ? returnToLink(history.state) : showTarget()));

// Back from a file loads the page again.
const isReturning = history.state && performance.getEntriesByType("navigation")[0].type === "back_forward";
if (isReturning) {
  collapsibleParts.forEach((part, index) => (part.open = history.state.openParts[index]));
  history.state.sorts.forEach(applySort);
}
addEventListener("load", () => (isReturning ? returnToLink(history.state) : showTarget()));
