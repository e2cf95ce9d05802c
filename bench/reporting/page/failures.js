// Play a video from a list or a table. No video is loaded before its link is clicked, and only one plays at a time.
"use strict";
const videoDialog = document.getElementById("video-dialog");

// A list plays the video below its link. A table has no room for a player, so a dialog opens.
function playLink(link) {
  document.querySelector(".playback")?.remove();
  const video = createElement("video", { controls: "", playsinline: "", "aria-label": link.textContent });
  const playback = createElement("div", { class: "playback" }, video);
  video.addEventListener("error", () => {
    playback.textContent = "The video is unavailable, or this browser cannot play its format. Open the file in a video player.";
  });
  video.addEventListener("loadedmetadata", () => playback.scrollIntoView({ block: "nearest" }));
  video.muted = true;
  video.autoplay = true;
  loadVideo(video, link.href);
  const item = link.closest("li");
  (item ?? videoDialog).append(playback);
  if (!item) videoDialog.showModal();
}

videoDialog.addEventListener("close", () => videoDialog.querySelector(".playback")?.remove());
addEventListener("click", (event) => {
  const link = event.target.closest("a.play, #videos a.bad");
  if (!link || opensElsewhere(event)) return;
  event.preventDefault();
  playLink(link);
});
