// A shared clock that plays and seeks several videos together and keeps them within one frame of each other.
"use strict";
const pageData = (() => {
  const element = document.getElementById("data");
  return element ? JSON.parse(element.textContent) : null;
})();

function createElement(tag, attributes = {}, ...children) {
  const svg = ["svg", "path", "line", "rect", "title"].includes(tag);
  const element = svg ? document.createElementNS("http://www.w3.org/2000/svg", tag) : document.createElement(tag);
  for (const [name, value] of Object.entries(attributes)) element.setAttribute(name, value);
  element.append(...children);
  return element;
}

function downloadJson(fileName, content) {
  const file = new Blob([JSON.stringify(content, null, 1)], { type: "application/json" });
  const link = createElement("a", { href: URL.createObjectURL(file), download: fileName });
  link.click();
  URL.revokeObjectURL(link.href);
}

// Return the height of the bars that stay at the top of the window and cover an element that is scrolled behind them.
function measureBars(element) {
  const bars = [document.querySelector("nav"), element?.closest("#compare")?.querySelector(".clock")];
  return element?.closest(".full-screen") ? 0 : bars.reduce((sum, bar) => sum + (bar?.offsetHeight ?? 0), 0);
}

// Return whether the middle of an element is on the screen.
function isInView(element) {
  const { top, height } = element.getBoundingClientRect();
  const middle = top + height / 2;
  return middle > measureBars(element) && middle < innerHeight && !element.closest("details:not([open])");
}

const MIN_VISIBLE_FRACTION = 0.25;

// Call `onChange` with whether any of some elements can be seen below the bars. Return the observer.
function watchVisibility(elements, onChange) {
  const fractions = new Map();
  function update(entries) {
    for (const { target, intersectionRatio } of entries) fractions.set(target, intersectionRatio);
    onChange(Math.max(...fractions.values()) >= MIN_VISIBLE_FRACTION);
  }
  const barHeight = measureBars(elements[0]);
  const observer = new IntersectionObserver(update, { rootMargin: `${-barHeight}px 0px 0px`, threshold: MIN_VISIBLE_FRACTION });
  for (const element of elements) observer.observe(element);
  return observer;
}

// Return a key in lower case. On a keyboard without Latin letters, or with digits only under Shift, its position counts.
function readShortcut(event) {
  const isPlain = /^[a-z0-9]$/i.test(event.key) || !/^(Key|Digit)/.test(event.code);
  return (isPlain ? event.key : event.code.at(-1)).toLowerCase();
}

const hasModifier = (event) => event.ctrlKey || event.metaKey || event.altKey;

// Return whether a click asks the browser to open a link in another tab or window, or to save it.
const opensElsewhere = (event) => hasModifier(event) || event.shiftKey;

const isServed = location.protocol.startsWith("http");
const blobUrls = new FinalizationRegistry((url) => URL.revokeObjectURL(url));

// Give a player its file. A served file is downloaded first, because browsers cannot seek in it unless the server
// supports range requests, which `python -m http.server` does not. `signal` can abort the download.
async function loadVideo(element, address, signal) {
  const url = new URL(address, location.href);
  if (!isServed || url.origin !== location.origin) {
    element.src = address;
    return;
  }
  if ((await downloadVideo(element, url, signal)) || signal?.aborted) return;
  // Some hosts forbid `fetch`. If the file is missing, the player reports the error. If it plays, but cannot seek, the
  // download may only have been interrupted.
  element.src = address;
  const canSeek = () => element.seekable.length && element.seekable.end(0) > 0;
  element.addEventListener("loadeddata", () => canSeek() || downloadVideo(element, url, signal), { once: true });
}

// Return whether the download has succeeded.
async function downloadVideo(element, url, signal) {
  let file;
  try {
    const response = await fetch(url, { signal });
    if (!response.ok) return false;
    file = await response.blob();
  } catch {
    return false;
  }
  const blobUrl = URL.createObjectURL(file);
  blobUrls.register(element, blobUrl);
  element.src = blobUrl + url.hash;
  return true;
}

function createRetryButton(retry) {
  const button = createElement("button", { type: "button", class: "retry" }, "Retry");
  button.addEventListener("click", retry);
  return button;
}

// Return the content of a message on a preview that has failed to load.
function describeLoadFailure(retry) {
  if (!isServed) return ["A video cannot be played. Unpack or copy the whole folder, including “videos”, and open the page there."];
  return ["A video failed to load. Check your connection, and try again. ", createRetryButton(retry)];
}

function createVideoElement(video, label, signal) {
  const element = createElement("video", {
    width: video.width,
    height: video.height,
    preload: "auto",
    playsinline: "",
    "aria-label": label,
    tabindex: "-1",
  });
  element.muted = true;
  loadVideo(element, video.src, signal);
  return element;
}

// A video that is this many frames off the clock changes its speed by this fraction, until it has caught up.
const CORRECTION_FRAMES = 0.4;
const CORRECTION_SPEED = 0.1;
// A video that is this many frames off seeks instead.
const SEEK_FRAMES = 0.9;

class Clock {
  constructor(onFrame) {
    this.items = [];
    this.onFrame = onFrame;
    this.fps = 1;
    this.frames = 1;
    this.time = 0;
    this.rate = 1;
    this.loop = true;
    this.playing = false;
    this.isSuspended = false; // Whether playback resumes when the videos come into view.
    this.lastTick = 0;
    this.loopRange = null;
    addEventListener("resize", () => this.watchItems()); // The bars may have another height now.
  }
  watchItems() {
    this.observer?.disconnect();
    this.observer = watchVisibility(this.items.map((item) => item.element), (isVisible) => this.onVisibilityChange(isVisible));
  }
  // Replace the controlled videos. The clock uses their highest frame rate and their longest duration.
  show(items) {
    for (const item of this.items) if (!items.includes(item)) item.element.pause();
    this.items = items;
    this.watchItems();
    for (const { element } of items) element.onloadedmetadata = () => this.seekVideo(element);
    this.fps = Math.max(...items.map((item) => item.video.fps), 1);
    const length = Math.max(...items.map((item) => item.video.frames / item.video.fps), 0);
    this.frames = Math.max(Math.ceil(length * this.fps - 1e-6), 1);
    this.seek(Math.min(this.frame, this.frames - 1));
    if (this.playing) this.play();
  }
  get length() {
    return this.frames / this.fps;
  }
  get frame() {
    return Math.min(Math.floor(this.time * this.fps + 1e-6), this.frames - 1);
  }
  // Seek to the middle of a frame, so that rounding never shows an adjacent one.
  seek(frame) {
    this.time = (Math.max(0, Math.min(frame, this.frames - 1)) + 0.5) / this.fps;
    for (const { element } of this.items) this.seekVideo(element);
    this.onFrame(this.frame);
  }
  seekVideo(element) {
    element.currentTime = Math.min(this.time, element.duration || this.time);
  }
  step(frames) {
    this.pause(this.frame + frames);
  }
  setRate(rate) {
    this.rate = rate;
    for (const { element } of this.items) setSpeed(element, rate);
  }
  // Start playback. On the last frame, restart from the beginning.
  play() {
    if (this.frame >= this.frames - 1) this.seek(0);
    this.playing = true;
    this.isSuspended = false;
    this.lastTick = performance.now();
    this.setRate(this.rate);
    for (const element of this.unfinishedVideos) element.play().catch(() => {});
    this.onFrame(this.frame);
    cancelAnimationFrame(this.request);
    this.request = requestAnimationFrame(() => this.tick());
  }
  // Loop from `seconds` before the current frame to `seconds` after it, until paused.
  playAround(seconds) {
    const frames = Math.round(seconds * this.fps);
    const from = Math.max(0, this.frame - frames);
    this.loopRange = { center: this.frame, from, until: Math.min(this.length, (this.frame + frames + 1) / this.fps) };
    this.seek(from);
    this.play();
  }
  // Stop at a frame. Videos run ahead of the clock between two ticks, so they seek even to the current frame.
  pause(frame = this.frame) {
    this.isSuspended = false;
    this.loopRange = null;
    this.stopAt(frame);
  }
  stopAt(frame) {
    this.playing = false;
    for (const { element } of this.items) element.pause();
    this.seek(frame);
  }
  // Interrupt playback while no video is in sight.
  onVisibilityChange(isVisible) {
    if (isVisible && this.isSuspended) this.play();
    if (isVisible || !this.playing) return;
    this.stopAt(this.frame);
    this.isSuspended = true;
  }
  toggle() {
    if (this.playing) this.pause();
    else this.play();
  }
  tick() {
    if (!this.playing) return;
    const now = performance.now();
    this.playOrWait();
    this.time = this.readTime(now);
    this.lastTick = now;
    if (this.time >= (this.loopRange ? this.loopRange.until : this.length)) {
      if (!this.loop) {
        this.pause();
        return;
      }
      this.seek(this.loopRange ? this.loopRange.from : 0);
    }
    for (const { element } of this.items) this.synchronize(element);
    this.playOrWait(); // If a video has just begun to seek, the others must not run on until the next tick.
    this.onFrame(this.frame);
    this.request = requestAnimationFrame(() => this.tick());
  }
  // The videos that have something left to play.
  get unfinishedVideos() {
    const elements = this.items.map((item) => item.element);
    return elements.filter((element) => !element.error && !element.ended && !this.isPastEnd(element));
  }
  get isReady() {
    return this.unfinishedVideos.every((element) => !element.seeking && !isLoading(element));
  }
  isPastEnd(element) {
    return this.time >= element.duration;
  }
  // Play all videos, or pause them while one seeks or loads. Some browsers load a video only while it plays.
  playOrWait() {
    const { isReady } = this;
    for (const element of this.unfinishedVideos) {
      const shouldPlay = isReady || isLoading(element);
      if (shouldPlay && element.paused) element.play().catch(() => {});
      if (!shouldPlay && !element.paused) element.pause();
    }
  }
  // The slowest video sets the pace, so a delay that all share needs no correction. If none plays, real time does.
  readTime(now) {
    const { isReady } = this;
    const isBlocked = (element) => isReady && element.paused; // The browser refuses to play it.
    const times = this.unfinishedVideos.filter((element) => !isBlocked(element)).map((element) => element.currentTime);
    if (times.length) return Math.max(this.time, Math.min(...times));
    // A video may jump to its end between two ticks. The clock follows, or it would send the video back.
    const ends = this.items.filter(({ element }) => element.ended).map(({ element }) => element.duration);
    return Math.max(this.time + ((now - this.lastTick) / 1000) * this.rate, ...ends);
  }
  // Correct a video's offset from the clock: seek if it is about a frame off, otherwise adjust its speed.
  synchronize(element) {
    if (element.seeking || element.readyState < 2 || this.isPastEnd(element)) return;
    const framesAhead = ((element.currentTime - this.time) * this.fps) / Math.max(1, this.rate);
    const isCatchingUp = framesAhead * (element.playbackRate - this.rate) < 0;
    if (Math.abs(framesAhead) > SEEK_FRAMES) {
      this.seekVideo(element);
    } else if (isCatchingUp || Math.abs(framesAhead) > CORRECTION_FRAMES) {
      setSpeed(element, this.rate * (1 - CORRECTION_SPEED * Math.sign(framesAhead)));
    } else {
      setSpeed(element, this.rate);
    }
  }
}

const isLoading = (element) => !element.seeking && element.readyState < HTMLMediaElement.HAVE_FUTURE_DATA;

// Safari stutters whenever `playbackRate` is written (WebKit bug 208142), so it is written only to change it.
function setSpeed(element, speed) {
  if (element.playbackRate !== speed) element.playbackRate = speed;
}
