// Play a video from a list or a table. No video is loaded before its link is clicked, and only one plays at a time.
"use strict";
const videoDialog = createElement("dialog", { id: "video-dialog", "aria-labelledby": "video-names" });
const videoNames = createElement("div", { id: "video-names" });
videoDialog.append(createElement("form", { method: "dialog" }, videoNames, createElement("button", {}, "Close")));
document.getElementById("details").append(videoDialog);

// Unlike `decodeURIComponent`, this accepts a file name that is not UTF-8.
const decodePath = (path) => new URLSearchParams(`path=${path.replace(/[+&]/g, encodeURIComponent)}`).get("path");

// A list plays the video below its link. A table has no room for a player, so a dialog opens.
function playLink(link) {
  document.querySelector(".playback")?.remove();
  const video = createElement("video", { controls: "", playsinline: "", "aria-label": link.textContent });
  const playback = createElement("div", { class: "playback" }, video);
  video.addEventListener("error", () => {
    const path = link.protocol === "file:" ? decodePath(link.pathname).replace(/^\/(?=[A-Z]:)/i, "") : link.href;
    playback.replaceChildren(
      "The video is unavailable, or this browser cannot play its format. Open it in a video player such as VLC: ",
      createElement("code", { class: "paste" }, path),
    );
    if (link.protocol !== "file:") playback.append(createRetryButton(() => playLink(link)));
    playback.scrollIntoView({ block: "nearest" });
  });
  video.addEventListener("loadedmetadata", () => playback.scrollIntoView({ block: "nearest" }));
  video.addEventListener("playing", () => watchVisibility([video], (isVisible) => isVisible || video.pause()), { once: true });
  video.muted = true;
  video.autoplay = true;
  loadVideo(video, link.href);
  const item = link.closest("li");
  (item ?? videoDialog).append(playback);
  if (item) return video.focus({ preventScroll: true });
  const { model, prompt } = link.closest("[data-model]").dataset;
  videoNames.replaceChildren(createElement("b", {}, model), createElement("span", { class: "more", dir: "auto" }, prompt));
  if (!videoDialog.open) openVideoDialog();
}

// The dialog has its own entry in the history, so that Back closes it and leaves the page where it is.
function openVideoDialog() {
  history.pushState({ hasDialog: true }, "");
  videoDialog.showModal();
  const top = scrollY;
  function returnToPage() {
    videoDialog.close();
    requestAnimationFrame(() => scrollTo(0, top)); // The browser would jump to the section in the URL.
  }
  addEventListener("popstate", returnToPage, { once: true });
}
videoDialog.addEventListener("close", () => {
  videoDialog.querySelector(".playback")?.remove();
  if (history.state?.hasDialog) history.back();
});
// For a lossless video, the browser would only open an empty player. Here, the reader gets its path.
addEventListener("click", (event) => {
  const link = event.target.closest("a.play, a.moment, a[href$='.mkv']");
  if (!link || opensElsewhere(event)) return;
  event.preventDefault();
  playLink(link);
});
