// Play a failure in place. No video is loaded before its link is clicked, and only one plays at a time.
"use strict";
function playFailure(link) {
  document.querySelector(".failures .playback")?.remove();
  const video = createElement("video", { src: link.href, controls: "", playsinline: "", "aria-label": link.textContent });
  const playback = createElement("div", { class: "playback" }, video);
  video.addEventListener("error", () => {
    playback.textContent = "The video is unavailable, or this browser cannot play its format. Open the file in a video player.";
  });
  video.muted = true;
  video.autoplay = true;
  link.closest("li").append(playback);
  playback.scrollIntoView({ block: "nearest" });
}

addEventListener("click", (event) => {
  const link = event.target.closest(".failures a.play");
  if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
  event.preventDefault();
  playFailure(link);
});
