// Play a failure in place. No video is loaded before its link is clicked, and only one plays at a time.
"use strict";
function playFailure(link) {
  document.querySelector(".playback")?.remove();
  const video = createElement("video", { controls: "", playsinline: "", "aria-label": link.textContent });
  const playback = createElement("div", { class: "playback" }, video);
  video.addEventListener("error", () => {
    playback.textContent = "The video is unavailable, or this browser cannot play its format. Open the file in a video player.";
  });
  video.muted = true;
  video.autoplay = true;
  loadVideo(video, link.href);
  (link.closest("li") || link.closest("tr").cells[0]).append(playback);
  playback.scrollIntoView({ block: "nearest" });
}

// A finding in Table 1 links to its model's failures, which are collapsed.
for (const link of document.querySelectorAll(".main-finding a")) {
  link.addEventListener("click", () => (document.getElementById(link.hash.slice(1)).open = true));
}

// The browser's own player cannot seek in a served file (see `loadVideo`), so the table's links then play in place too.
const failureLinks = isServed ? ".failures a.play, #videos a[href*='#t=']" : ".failures a.play";
addEventListener("click", (event) => {
  const link = event.target.closest(failureLinks);
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  playFailure(link);
});
