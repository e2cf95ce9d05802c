// Blind review: shows one unlabeled video at a time, stores its first failure, and exports the answers as JSON.
"use strict";
if (document.getElementById("review-data")) {
  const $ = (name) => document.getElementById(`review-${name}`);
  const findAll = (selector) => [...document.querySelectorAll(`#review ${selector}`)];
  const { format, minWatchedFraction, prompts } = JSON.parse($("data").textContent);
  const videos = prompts.flat();
  const clock = new Clock(showFrame);
  clock.loop = false;
  const unsavedComments = new Map(); // By video. Only an answer can store a comment.
  let position = 0;
  let mark = null;
  let storedForm = ""; // The value of `readForm` when the video was shown or saved.
  const isOpen = () => document.documentElement.classList.contains("reviewing");

  // Answers are stored by reviewer and video content, so they also survive a new report on the same videos.
  const reviewer = new Participant({
    study: "review",
    role: "reviewer",
    storagePrefix: "longvideo-bench review by ",
    countAnswers,
    onLeave: keepChanges,
    onEnter: start,
  });
  const loadAnswers = (name) => reviewer.load(name) ?? {};
  function countAnswers(name) {
    const answers = loadAnswers(name);
    return videos.filter((video) => isAnswered(video, answers)).length;
  }
  function listAnswers() {
    const answers = loadAnswers();
    return [...new Set(videos.map((video) => answers[video.id]))].filter(Boolean);
  }
  function isAnswered(video, answers) {
    const answer = answers[video.id];
    return Boolean(answer) && answer.kind !== "withdrawn" && answer.frames >= minWatchedFraction * video.frames;
  }
  function findFirstUnanswered() {
    const answers = loadAnswers();
    const index = videos.findIndex((video) => !isAnswered(video, answers));
    return index < 0 ? videos.length : index;
  }
  // Of two answers on a video, `judge` keeps the later one. Times therefore increase even if the clock is set back.
  function storeAnswer(video, content) {
    const answers = loadAnswers();
    const latest = Object.values(answers).reduce((time, answer) => Math.max(time, Date.parse(answer.time)), 0);
    const time = new Date(Math.max(Date.now(), latest + 1)).toISOString();
    answers[video.id] = { video: video.id, frames: video.frames, ...content, time };
    reviewer.save(answers);
  }

  const readForm = () => ({ ...mark, comment: $("comment").value.trim() });
  const hasChangedMark = () => mark !== null && JSON.stringify(readForm()) !== storedForm;
  function storeMark() {
    storeAnswer(videos[position], readForm());
    storedForm = JSON.stringify(readForm());
    unsavedComments.delete(videos[position]);
  }
  // Keep what the reviewer has entered without saving it.
  function keepChanges() {
    if (hasChangedMark()) storeMark();
    else if (!mark && videos[position]) unsavedComments.set(videos[position], $("comment").value);
  }

  const formatTime = (video, frame) => `${(frame / video.fps).toFixed(1)}\u00a0s`;
  const findKindButton = (kind) => findAll("[data-kind]").find((button) => button.dataset.kind === kind);

  function showFrame(frame) {
    const video = videos[position];
    if (!video) return;
    $("scrub").value = frame;
    $("time").textContent = formatTime(video, frame);
    $("play").setAttribute("aria-label", clock.playing ? "Pause" : "Play");
    const current = video.texts.findLastIndex(([start]) => start <= frame);
    [...$("prompt").children].forEach((text, index) => text.classList.toggle("active", index === current));
  }

  function showMark() {
    const video = videos[position];
    for (const button of findAll("[data-kind]")) button.setAttribute("aria-pressed", button.dataset.kind === mark?.kind);
    const isFailure = mark !== null && mark.frame !== null;
    $("mark").hidden = !isFailure;
    if (isFailure) $("mark").style.setProperty("--position", mark.frame / Math.max(1, video.frames - 1));
    let label = "Mark the first failure";
    if (mark) label = `Save: ${findKindButton(mark.kind).querySelector("b").textContent.toLowerCase()}`;
    if (isFailure) label += ` at ${formatTime(video, mark.frame)}`;
    $("save").lastElementChild.textContent = label;
    $("save").disabled = !mark;
    showProgress();
  }

  function showProgress() {
    const answers = loadAnswers();
    const finished = prompts.filter((prompt) => prompt.every((video) => isAnswered(video, answers))).length;
    const prompt = prompts.find((candidate) => candidate.includes(videos[position]));
    const parts = [`Finished prompts: ${finished} of ${prompts.length}`];
    if (prompt) parts.push(`video ${prompt.indexOf(videos[position]) + 1} of ${prompt.length}`);
    $("progress").textContent = parts.join(" · ");
    $("undo").disabled = !mark && !countAnswers();
    $("export").disabled = !mark && !listAnswers().length;
    $("warning").textContent = describeStorageProblem();
  }

  function createThumbnail(video, frame, index) {
    const offset = (100 * index) / Math.max(1, video.stripFrames.length - 1);
    const style = `aspect-ratio:${video.width}/${video.height};object-position:${offset}%`;
    const time = formatTime(video, frame);
    const image = createElement("img", { src: video.strip, alt: "", style });
    const link = createElement("a", { href: "#review", "data-time": time, "aria-label": time, tabindex: "-1" }, image);
    link.addEventListener("click", (event) => {
      event.preventDefault();
      clock.pause(frame);
    });
    return link;
  }

  function createPromptText(video, [start, text]) {
    const time = video.texts.length > 1 ? [createElement("b", {}, `From ${formatTime(video, start)}: `)] : [];
    return createElement("p", {}, ...time, createElement("bdi", {}, text));
  }

  function showVideo(index) {
    clock.pause();
    position = index;
    mark = null;
    const video = videos[position];
    $("stage").hidden = !video;
    $("done").hidden = Boolean(video);
    showProgress();
    if (!video) return;
    const element = createVideoElement(video, "The video to review");
    element.addEventListener("error", () => {
      if (element.isConnected) $("warning").textContent = UNPLAYABLE_MESSAGE;
    });
    $("screen").replaceChildren(element);
    $("frames").replaceChildren(...video.stripFrames.map((frame, number) => createThumbnail(video, frame, number)));
    $("frames").style.setProperty("--aspect", video.width / video.height);
    $("prompt").replaceChildren(...video.texts.map((text) => createPromptText(video, text)));
    $("scrub").max = video.frames - 1;
    const answers = loadAnswers();
    const answer = isAnswered(video, answers) ? answers[video.id] : null;
    mark = answer && { kind: answer.kind, frame: answer.frame };
    if (mark && mark.frame >= video.frames) mark = { kind: "none", frame: null }; // It was marked in a longer preview.
    $("comment").value = answer?.comment || unsavedComments.get(video) || "";
    storedForm = JSON.stringify(readForm());
    showMark();
    clock.show([{ video, element }]);
    clock.seek(mark?.frame ?? 0);
    if (!answer) clock.play();
    $("stage").focus({ preventScroll: true });
    scrollTo(0, 0);
  }

  function chooseSpeed(speed) {
    clock.setRate(speed);
    for (const button of findAll("[data-speed]")) button.setAttribute("aria-pressed", Number(button.dataset.speed) === speed);
  }
  function setMark(kind) {
    if (clock.items[0].element.error) return;
    clock.pause(kind === "broken" ? 0 : clock.frame);
    mark = { kind, frame: kind === "none" ? null : clock.frame };
    showMark();
    if (kind === "other") $("comment").focus(); // Its button asks for a description.
  }
  function save() {
    if (!mark) return;
    storeMark();
    showVideo(findFirstUnanswered());
  }
  // Discard a mark that is not saved. Without one, withdraw the latest answer, and show its video again.
  function undo() {
    if (hasChangedMark()) {
      showVideo(position);
      return;
    }
    const answers = loadAnswers();
    const getTime = (video) => Date.parse(answers[video.id].time);
    const [latest] = videos.filter((video) => isAnswered(video, answers)).sort((a, b) => getTime(b) - getTime(a));
    if (!latest) return;
    storeAnswer(latest, { kind: "withdrawn" });
    showVideo(videos.indexOf(latest));
  }
  // No video can be skipped, because the finished prompts would no longer be a random sample.
  function move(steps) {
    keepChanges();
    showProgress();
    const index = Math.max(0, Math.min(position + steps, findFirstUnanswered()));
    if (index !== position) showVideo(index);
  }
  function exportAnswers() {
    keepChanges();
    showProgress();
    const answers = listAnswers();
    if (answers.length) reviewer.download("review", { format, reviewer: reviewer.name, answers });
  }

  function start() {
    mark = null;
    unsavedComments.clear();
    if (reviewer.name) {
      showVideo(findFirstUnanswered());
      return;
    }
    clock.pause();
    $("stage").hidden = $("done").hidden = true;
    $("progress").textContent = "";
  }

  const togglePlayback = () => clock.toggle();
  const actions = { undo, export: exportAnswers, play: togglePlayback, save };
  for (const [name, action] of Object.entries(actions)) $(name).addEventListener("click", action);
  $("screen").addEventListener("click", togglePlayback);
  $("scrub").addEventListener("input", () => clock.pause(Number($("scrub").value)));
  ignoreRepeatedPresses(document.getElementById("review"));
  document.getElementById("review").addEventListener("click", (event) => {
    const button = event.target.closest("button");
    if (!button) return;
    const { kind, speed, step, move: steps } = button.dataset;
    if (kind) setMark(kind);
    if (speed) chooseSpeed(Number(speed));
    if (step) clock.step(Number(step));
    if (steps) move(Number(steps));
    if (event.detail) button.blur(); // After a click with the mouse, Space and Enter remain shortcuts.
  });

  function findShortcut(event) {
    const key = readShortcut(event);
    const general = { u: undo, e: exportAnswers, pageup: () => move(-1), pagedown: () => move(1) };
    if (!videos[position]) return general[key];
    const step = event.shiftKey ? Math.round(clock.fps) : 1;
    const shortcuts = {
      ...general,
      " ": togglePlayback,
      arrowleft: () => clock.step(-step),
      arrowright: () => clock.step(step),
      home: () => clock.pause(0),
      end: () => clock.pause(clock.frames - 1),
      c: () => $("comment").focus(),
      enter: save,
    };
    for (const { dataset } of findAll("[data-speed]")) shortcuts[dataset.speed] = () => chooseSpeed(Number(dataset.speed));
    for (const { dataset } of findAll("[data-kind]")) shortcuts[dataset.shortcut] = () => setMark(dataset.kind);
    return shortcuts[key];
  }
  addEventListener("keydown", (event) => {
    if (!isOpen() || !reviewer.name || hasModifier(event) || event.isComposing) return;
    if (event.target === $("comment")) {
      if (event.key === "Enter" || event.key === "Escape") $("stage").focus({ preventScroll: true });
      if (event.key !== "Enter") return;
    }
    if (event.target.closest("button, a") && (event.key === " " || event.key === "Enter")) return;
    const action = findShortcut(event);
    if (!action) return;
    event.preventDefault();
    if (!event.repeat || event.key.startsWith("Arrow")) action();
  });

  function openOrClose() {
    keepChanges();
    if (isOpen()) reviewer.resume();
    else clock.pause();
  }
  addEventListener("hashchange", openOrClose);
  addEventListener("load", openOrClose); // Any earlier, the jump to #review would take the focus away.
  addEventListener("pagehide", keepChanges);
  chooseSpeed(1);
}
