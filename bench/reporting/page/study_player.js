// The player of both blind studies: the controls of `study_player.html.j2`, their keys, and the prompt.
"use strict";
const formatSeconds = (frame, fps) => `${(frame / fps).toFixed(1)}\u00a0s`;
const LOADING_NOTICE_MS = 500; // A video that appears sooner needs no message.

class StudyPlayer {
  // `retry` shows the same videos again, after one has failed to load or while one is stalled.
  constructor({ study, loop, retry }) {
    this.find = (id) => document.getElementById(`${study}-${id}`);
    this.container = document.getElementById(study);
    this.retry = retry;
    this.loading = new Set(); // The videos that have not shown a picture yet.
    this.downloads = new AbortController();
    this.promptStarts = []; // In seconds.
    this.clock = new Clock((frame) => this.showFrame(frame));
    this.clock.loop = loop;
    this.speedButtons = [...this.find("controls").querySelectorAll("[data-speed]")];
    this.find("scrub").addEventListener("input", () => this.clock.pause(Number(this.find("scrub").value)));
    this.find("controls").addEventListener("click", (event) => {
      const button = event.target.closest("button");
      if (button === this.find("play")) this.clock.toggle();
      else if (button === this.find("full-screen")) this.setFullScreen(!this.isFullScreen);
      else if (button?.dataset.step) this.clock.step(Number(button.dataset.step));
      else if (button?.dataset.speed) this.chooseSpeed(Number(button.dataset.speed));
    });
    document.addEventListener("fullscreenchange", () => document.fullscreenElement || this.setFullScreen(false));
    addEventListener("hashchange", () => this.setFullScreen(false));
    this.chooseSpeed(1);
  }
  // Load videos, given by their labels, and return their elements. They wait at their first frame.
  show(videosByLabel) {
    this.clear();
    const { signal } = this.downloads;
    const items = Object.entries(videosByLabel).map(([label, video]) => ({ video, element: createVideoElement(video, label, signal) }));
    for (const { element } of items) {
      this.loading.add(element);
      element.addEventListener("click", () => this.clock.toggle());
      element.addEventListener("error", () => this.showLoadState(), { signal });
      element.addEventListener("loadeddata", () => this.loading.delete(element) && this.isReady && this.showLoadState(), { signal });
    }
    this.loadingTimer = setTimeout(() => this.showLoadState(), LOADING_NOTICE_MS);
    this.showPrompt(items.map(({ video }) => video).sort((a, b) => b.texts.length - a.texts.length)[0]);
    this.clock.show(items);
    this.find("scrub").max = this.clock.frames - 1;
    this.find("length").textContent = formatSeconds(this.clock.frames, this.clock.fps);
    return items.map(({ element }) => element);
  }
  clear() {
    this.downloads.abort(); // A stalled download would also hold up the next request for its file.
    this.downloads = new AbortController();
    this.loading.clear();
    this.clock.pause(0);
    this.clock.show([]);
    this.showLoadState();
  }
  get hasFailed() {
    return this.clock.items.some(({ element }) => element.error);
  }
  // Whether all videos show a picture. No answer is accepted before.
  get isReady() {
    return !this.loading.size && !this.hasFailed;
  }
  showLoadState() {
    clearTimeout(this.loadingTimer);
    const notice = this.find("load-failure");
    if (this.isReady) {
      notice.replaceChildren();
      return;
    }
    if (this.hasFailed) this.clock.pause();
    const waiting = () => ["Loading… You can answer once the picture shows. ", createRetryButton(this.retry)];
    notice.replaceChildren(...(this.hasFailed ? describeLoadFailure(this.retry) : waiting()));
    if (this.hasFailed) notice.scrollIntoView({ block: "nearest" });
  }
  get isFullScreen() {
    return this.container.classList.contains("full-screen");
  }
  // The study fills the window, with its buttons. An iPhone has no full screen for pages, so that is all it does.
  setFullScreen(isOn) {
    if (isOn === this.isFullScreen) return;
    this.container.classList.toggle("full-screen", isOn);
    this.find("full-screen").setAttribute("aria-pressed", isOn);
    if (isOn && document.fullscreenEnabled) document.documentElement.requestFullscreen();
    if (!isOn && document.fullscreenElement) document.exitFullscreen();
    this.clock.watchItems();
    this.find("stage").scrollIntoView({ block: "nearest" });
  }
  showPrompt({ texts, fps }) {
    this.promptStarts = texts.map(([start]) => start / fps);
    const paragraphs = texts.map(([start, text]) => {
      const time = texts.length > 1 ? [createElement("b", {}, `From ${formatSeconds(start, fps)}: `)] : [];
      return createElement("p", {}, ...time, createElement("bdi", {}, text));
    });
    this.find("prompt").replaceChildren(...paragraphs);
  }
  showFrame(frame) {
    this.find("scrub").value = frame;
    this.find("time").textContent = formatSeconds(frame, this.clock.fps);
    this.find("play").setAttribute("aria-label", this.clock.playing ? "Pause" : "Play");
    const current = this.promptStarts.findLastIndex((start) => start <= this.clock.time);
    [...this.find("prompt").children].forEach((text, index) => text.classList.toggle("active", index === current));
  }
  chooseSpeed(speed) {
    this.clock.setRate(speed);
    for (const button of this.speedButtons) button.setAttribute("aria-pressed", Number(button.dataset.speed) === speed);
  }
  // Return the player's actions by their keys, for `runShortcut`.
  listShortcuts({ shiftKey }) {
    const { clock } = this;
    const step = shiftKey ? Math.round(clock.fps) : 1;
    const shortcuts = {
      " ": () => clock.toggle(),
      arrowleft: () => clock.step(-step),
      arrowright: () => clock.step(step),
      z: () => this.setFullScreen(!this.isFullScreen),
      home: () => clock.pause(0),
      end: () => clock.pause(clock.frames - 1),
    };
    if (this.isFullScreen) shortcuts.escape = () => this.setFullScreen(false);
    for (const { dataset } of this.speedButtons) shortcuts[dataset.speed] = () => this.chooseSpeed(Number(dataset.speed));
    return shortcuts;
  }
}
