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
const anchors = [...document.querySelectorAll("header a, main :is(a, h2, h3, summary, tr, figure, #grid)")];
const collapsibleParts = [...document.querySelectorAll("details:not(.filmstrips, #wipe-box)")]; // The URL has the others.

const isShown = (element) => element.getClientRects().length > 0 && !element.closest("details:not([open]) > :not(summary)");

// Show the element that the URL points to, and expand it if it is collapsed.
function showTarget() {
  const target = location.hash.includes("?") ? null : document.querySelector(":target");
  if (target?.matches("details")) target.open = true;
  target?.scrollIntoView();
}

// The browser alone would return to a distance from the top, although the content above the link may have changed.
// The navigation bar never moves, so the place of its links is that of the content below it.
function findAnchor(link) {
  if (!link.closest("nav")) return link;
  const measureDistance = (element) => Math.abs(element.getBoundingClientRect().top - innerHeight / 3);
  return anchors.filter(isShown).reduce((a, b) => (measureDistance(b) < measureDistance(a) ? b : a));
}

// If the page was loaded again since the reader left a place, open its parts and sort its tables as they were.
function restoreView({ loadedAt, openParts, sorts }) {
  if (loadedAt === performance.timeOrigin) return;
  collapsibleParts.forEach((part, index) => (part.open = openParts[index]));
  sorts.forEach(applySort);
  history.replaceState({ ...history.state, loadedAt: performance.timeOrigin }, "");
}

function returnToLink({ linkIndex, anchorIndex, anchorTop, pageTop }) {
  restoreView(history.state);
  scrollTo(0, pageTop); // This is the only step that counts if the anchor has been hidden since.
  const anchor = anchors[anchorIndex];
  if (anchor && isShown(anchor)) scrollBy(0, anchor.getBoundingClientRect().top - anchorTop);
  pageLinks[linkIndex].focus({ preventScroll: true });
}

addEventListener("click", (event) => {
  const link = event.target.closest("a");
  const linkIndex = pageLinks.indexOf(link);
  if (linkIndex < 0 || event.defaultPrevented || opensElsewhere(event)) return;
  const openParts = collapsibleParts.map((part) => part.open);
  const anchor = findAnchor(link);
  const place = { anchorIndex: anchors.indexOf(anchor), anchorTop: anchor.getBoundingClientRect().top, pageTop: scrollY };
  history.replaceState({ linkIndex, ...place, openParts, sorts: appliedSorts, loadedAt: performance.timeOrigin }, "");
  if (link.hash && link.href === location.href) showTarget(); // No `hashchange` follows.
});

const hasPlace = () => history.state?.linkIndex !== undefined;
addEventListener("hashchange", () => (hasPlace() ? returnToLink(history.state) : showTarget()));

// Back from a file loads the page again.
const isReturning = hasPlace() && performance.getEntriesByType("navigation")[0].type === "back_forward";
if (isReturning) restoreView(history.state);
addEventListener("load", () => (isReturning ? returnToLink(history.state) : showTarget()));
