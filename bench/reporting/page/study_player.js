// The player of both blind studies: the controls of `study_player.html.j2`, their keys, and the prompt.
"use strict";
const formatSeconds = (frame, fps) => `${(frame / fps).toFixed(1)}\u00a0s`;

class StudyPlayer {
  // `retry` shows the same videos again, after one has failed to load.
  constructor({ study, loop, retry }) {
    this.find = (id) => document.getElementById(`${study}-${id}`);
    this.retry = retry;
    this.promptStarts = []; // In seconds.
    this.clock = new Clock((frame) => this.showFrame(frame));
    this.clock.loop = loop;
    this.speedButtons = [...this.find("controls").querySelectorAll("[data-speed]")];
    this.find("scrub").addEventListener("input", () => this.clock.pause(Number(this.find("scrub").value)));
    this.find("controls").addEventListener("click", (event) => {
      const button = event.target.closest("button");
      if (button === this.find("play")) this.clock.toggle();
      else if (button?.dataset.step) this.clock.step(Number(button.dataset.step));
      else if (button?.dataset.speed) this.chooseSpeed(Number(button.dataset.speed));
    });
    this.chooseSpeed(1);
  }
  // Load videos, given by their labels, and return their elements. They wait at their first frame.
  show(videosByLabel) {
    const items = Object.entries(videosByLabel).map(([label, video]) => ({ video, element: createVideoElement(video, label) }));
    for (const { element } of items) {
      element.addEventListener("click", () => this.clock.toggle());
      element.addEventListener("error", () => this.showLoadFailure());
    }
    this.clear();
    this.showPrompt(items.map(({ video }) => video).sort((a, b) => b.texts.length - a.texts.length)[0]);
    this.clock.show(items);
    this.find("scrub").max = this.clock.frames - 1;
    this.find("length").textContent = formatSeconds(this.clock.frames, this.clock.fps);
    return items.map(({ element }) => element);
  }
  clear() {
    this.clock.pause(0);
    this.clock.show([]);
    this.showLoadFailure();
  }
  get hasFailed() {
    return this.clock.items.some(({ element }) => element.error);
  }
  showLoadFailure() {
    this.find("load-failure").replaceChildren(...(this.hasFailed ? describeLoadFailure(this.retry) : []));
    if (!this.hasFailed) return;
    this.clock.pause();
    this.find("load-failure").scrollIntoView({ block: "nearest" });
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
      home: () => clock.pause(0),
      end: () => clock.pause(clock.frames - 1),
    };
    for (const { dataset } of this.speedButtons) shortcuts[dataset.speed] = () => this.chooseSpeed(Number(dataset.speed));
    return shortcuts;
  }
}
