// The grid of synchronized players, their curves, the slider comparison, and the view state in the URL.
"use strict";
if (pageData) {
  const $ = (id) => document.getElementById(id);
  const methodNames = pageData.methods.map((method) => method.name);
  const findMetric = (name) => pageData.metrics.find((metric) => metric.name === name);
  const curveMetrics = pageData.metrics.filter(({ name }) => pageData.drawn.includes(name));
  const seeds = [...new Set(pageData.videos.map((video) => video.seed))];
  const firstMetric = curveMetrics[0] || pageData.metrics[0] || { name: "" };
  const state = { promptIndex: 0, seed: seeds[0], methods: new Set(methodNames), metric: firstMetric.name };
  const playheads = new Map();
  const clock = new Clock(onFrame);
  let items = [];
  let sliderItems = [];
  let chosenVideo = null; // The video of the link or the mark that the reader followed last.

  const titles = pageData.methods.map((method) => [method.name, method.title]);
  const findChosenItem = () => items.find((item) => item.video === chosenVideo);
  const listOpenStrips = () => [...document.querySelectorAll(".filmstrips[open] .filmstrip")];

  function createItem(video) {
    const element = createVideoElement(video, pageData.methods[video.method].title);
    element.addEventListener("error", showLoadFailure);
    return { video, element };
  }

  function showLoadFailure() {
    const hasFailed = clock.items.some(({ element }) => element.error);
    $("load-failure").replaceChildren(...(hasFailed ? describeLoadFailure(retry) : []));
  }

  function retry() {
    items = items.filter(({ element }) => !element.error);
    sliderItems = [];
    draw();
    $("play").focus({ preventScroll: true });
  }

  function setOptions(element, pairs) {
    element.replaceChildren(...pairs.map(([value, text]) => createElement("option", { value }, text)));
  }

  // Return the videos that some models have for the selected prompt and seed.
  function findVideos(names) {
    const candidates = pageData.videos.filter((video) => video.prompt === state.promptIndex && video.seed === state.seed);
    return names.map((name) => candidates.find((video) => methodNames[video.method] === name)).filter(Boolean);
  }

  setOptions($("curve"), curveMetrics.map((m) => [m.name, m.title]));
  $("curve").parentElement.hidden = !curveMetrics.length;
  for (const id of ["wipe-a", "wipe-b"]) setOptions($(id), titles);
  $("wipe-b").value = (titles[1] || titles[0])[0];
  const groups = [...document.querySelectorAll(".filmstrips")];
  setOptions($("prompt"), groups.map((group) => [group.dataset.prompt, group.querySelector("summary").textContent]));
  for (const method of pageData.methods) {
    const box = createElement("input", { type: "checkbox", value: method.name });
    onControl(box, "change", () => {
      if (box.checked) state.methods.add(method.name);
      else state.methods.delete(method.name);
      draw();
    });
    $("methods").append(createElement("label", {}, box, ` ${method.title}`));
  }

  function selectPrompt(value) {
    const [promptIndex, seed] = value.split("/");
    Object.assign(state, { promptIndex: Number(promptIndex), seed });
    draw();
  }

  function draw() {
    $("prompt").value = `${state.promptIndex}/${state.seed}`;
    $("curve").value = state.metric;
    $("said").textContent = pageData.prompts[state.promptIndex].text;
    for (const group of groups) group.open = group.dataset.prompt === $("prompt").value;
    const hasSwitches = pageData.prompts[state.promptIndex].texts.length > 0;
    $("said").hidden = hasSwitches || $("said").textContent === $("prompt").selectedOptions[0]?.textContent;
    for (const strip of listOpenStrips()) strip.hidden = !state.methods.has(strip.dataset.method);
    for (const box of document.querySelectorAll("#methods input")) box.checked = state.methods.has(box.value);
    const existingItems = new Map(items.map((item) => [item.video.key, item]));
    const videos = findVideos(methodNames.filter((name) => state.methods.has(name)));
    items = videos.map((video) => existingItems.get(video.key) || createItem(video));
    playheads.clear();
    const toY = createScale(videos);
    $("grid").replaceChildren(...items.map((item) => createPlayer(item, toY)));
    drawSlider();
  }

  function createPlayer({ video, element }, toY) {
    const method = pageData.methods[video.method];
    const dot = createElement("span", { class: "dot", style: `background:${method.color}` });
    const name = createElement("b", { title: method.title }, method.title);
    const score = createElement("span", {}, formatScore(video));
    const warning = createElement("span", { class: "more bad" }, video.broken);
    const player = createElement("div", { class: "player", "data-method": method.name });
    player.append(createElement("h3", {}, dot, name), element, createCurve(video, toY), createElement("p", {}, score, warning));
    return player;
  }

  // Return a video's score on the selected metric, such as "CLIP 31.70", or "" if it has none.
  function formatScore(video) {
    const metric = findMetric(state.metric);
    const score = metric && video.scores[metric.name];
    return score ? `${metric.title} ${score}` : "";
  }

  // Return the lowest and the highest value that the curves of some videos must show.
  function findRange(videos) {
    if (state.metric === "degradation") return [0, 3];
    const points = videos.flatMap((video) => video.lines[state.metric] || []);
    const values = points.map(([, value]) => value).filter((value) => value !== null);
    if (!values.length) return [0, 1];
    return [Math.min(...values), Math.max(...values)];
  }

  // Return the y scale that all curves share. It is logarithmic if the values span more than a factor of 20.
  function createScale(videos) {
    const [low, high] = findRange(videos);
    const isLogarithmic = low > 0 && high > 20 * low;
    const map = isLogarithmic ? Math.log : (x) => x;
    const span = map(high) - map(low) || 1;
    return (value) => 36 - (32 * (map(value) - map(low))) / span; // A curve is 40 high, with margins of 4.
  }

  // Return the SVG path of a video's curve. A window without a value leaves a gap.
  function traceCurve(video, toY) {
    let path = "";
    let isPenDown = false;
    for (const [frame, value] of video.lines[state.metric] || []) {
      if (value !== null) path += `${isPenDown ? "L" : "M"}${frame} ${toY(value).toFixed(1)}`;
      isPenDown = value !== null;
    }
    return path;
  }

  function createVerticalLine(className, frame, top, bottom, ...children) {
    return createElement("line", { class: className, x1: frame, x2: frame, y1: top, y2: bottom }, ...children);
  }

  function createCurve(video, toY) {
    const method = pageData.methods[video.method];
    const svg = createElement("svg", {
      class: "curve",
      viewBox: `0 0 ${video.frames} 40`,
      preserveAspectRatio: "none",
      role: "img",
      "aria-label": `${method.title} over time; click to seek`,
    });
    if (video.shared) svg.append(createElement("rect", { class: "shared", x: 0, y: 0, width: video.shared, height: 40 }));
    for (const frame of video.seams) svg.append(createVerticalLine("seam", frame, 34, 40));
    for (const frame of video.switches) svg.append(createVerticalLine("switch", frame, 0, 40));
    for (const [frame, kind] of video.breaks) svg.append(createVerticalLine("cut", frame, 0, 12, createElement("title", {}, kind)));
    svg.append(createElement("path", { d: traceCurve(video, toY), stroke: method.color }));
    const playhead = createVerticalLine("head", 0, 0, 40);
    svg.append(playhead);
    playheads.set(playhead, video);
    onControl(svg, "click", (event) => clock.pause(toClockFrame(video, findClickedFrame(video, svg, event))));
    return svg;
  }

  // Return the frame under the pointer. A click within 4 pixels of a seam, a switch or a break selects that frame.
  function findClickedFrame(video, svg, event) {
    const box = svg.getBoundingClientRect();
    const frame = ((event.clientX - box.left) / box.width) * video.frames;
    const pixelsPerFrame = box.width / video.frames;
    const marks = [...video.seams, ...video.switches, ...video.breaks.map(([at]) => at)];
    const nearbyMark = marks.find((mark) => Math.abs(mark - frame) * pixelsPerFrame <= 4);
    return nearbyMark ?? Math.floor(frame);
  }

  // Convert a frame index of one video to the clock's frame index. The two can have different frame rates.
  const toClockFrame = (video, frame) => Math.floor(((frame + 0.5) * clock.fps) / video.fps);
  const toVideoFrame = (video, frame) => Math.min(Math.floor(((frame + 0.5) * video.fps) / clock.fps), video.frames - 1);

  // Show the prompt that applies to the current frame of the longest video, and highlight it in the list of prompts.
  function showActivePrompt(frame) {
    const { texts } = pageData.prompts[state.promptIndex];
    const [video] = items.map((item) => item.video).sort((a, b) => b.switches.length - a.switches.length);
    $("active").hidden = !texts.length || !video;
    if ($("active").hidden) return;
    const index = video.switches.filter((at) => at <= toVideoFrame(video, frame)).length;
    const label = `Prompt ${index + 1} of ${texts.length}`;
    if ($("active").textContent !== `${label} ${texts[index]}`) {
      $("active").replaceChildren(createElement("b", {}, label), " ", createElement("bdi", {}, texts[index]));
    }
    const listItems = document.querySelectorAll(".filmstrips[open] .schedule li");
    listItems.forEach((item, number) => item.classList.toggle("active", number === index));
  }

  function haveSameElements(first, second) {
    return first.length === second.length && first.every((element, index) => element === second[index]);
  }

  function drawSlider() {
    const names = $("wipe-box").open ? [$("wipe-b").value, $("wipe-a").value] : [];
    const videos = findVideos(names);
    const shownVideos = sliderItems.map((item) => item.video);
    if (!haveSameElements(videos, shownVideos)) {
      sliderItems = videos.map(createItem);
      $("wipe").replaceChildren(...sliderItems.map((item) => item.element));
      if (sliderItems.length > 1) $("wipe").append(createElement("div", { class: "line" }));
    }
    const lacking = names.find((name) => !findVideos([name]).length);
    $("wipe-note").textContent = lacking ? `${new Map(titles).get(lacking)} has no video of this prompt.` : "";
    placeDivider();
    const all = [...items, ...sliderItems];
    if (!haveSameElements(all, clock.items)) clock.show(all);
    showLoadFailure();
    $("scrub").max = clock.frames - 1;
    onFrame(clock.frame);
  }

  function placeDivider() {
    if (sliderItems.length < 2) return;
    const edge = Number($("edge").value);
    sliderItems[1].element.style.clipPath = `inset(0 ${100 - edge}% 0 0)`;
    $("wipe").querySelector(".line").style.left = `${edge}%`;
  }

  // Findings count the frames of their own video, so the clock does too. Another video may have a higher frame rate.
  function showTime(frame) {
    const nameFrame = (at) => `frame ${findChosenItem() ? toVideoFrame(chosenVideo, at) : at}`;
    $("time").textContent = `${(frame / clock.fps).toFixed(1)} s, ${nameFrame(frame)}`;
    $("around").textContent = clock.loopRange ? `around ${nameFrame(clock.loopRange.center)}` : "";
  }

  function onFrame(frame) {
    $("scrub").value = frame;
    showTime(frame);
    for (const [line, video] of playheads) {
      const videoFrame = toVideoFrame(video, frame) + 0.5;
      line.setAttribute("x1", videoFrame);
      line.setAttribute("x2", videoFrame);
    }
    showActivePrompt(frame);
    $("play").setAttribute("aria-label", clock.playing ? "Pause" : "Play");
  }

  // Store the prompt, seed, models, metric, frame and slider in the URL, so that a shared link restores the view.
  // Browsers limit the rate of such changes, so a drag is stored only when it ends.
  function saveToUrl() {
    const methods = [...state.methods].join(",");
    const params = new URLSearchParams({ p: state.promptIndex, s: state.seed, m: methods, k: state.metric, f: clock.frame });
    if (findChosenItem()) params.set("c", chosenVideo.key);
    if ($("wipe-box").open) params.set("w", [$("wipe-a").value, $("wipe-b").value, $("edge").value].join(","));
    history.replaceState(history.state, "", `#compare?${params}`);
  }

  function restoreFromUrl() {
    if (!location.hash.startsWith("#compare?")) return false;
    const params = new URLSearchParams(location.hash.slice("#compare?".length));
    const video = pageData.videos.find((v) => v.key === params.get("v"));
    if (video) Object.assign(state, { promptIndex: video.prompt, seed: video.seed });
    if (pageData.prompts[params.get("p")]) state.promptIndex = Number(params.get("p"));
    if (seeds.includes(params.get("s"))) state.seed = params.get("s");
    const names = (params.get("m") || "").split(",").filter((name) => methodNames.includes(name));
    if (params.has("m")) state.methods = new Set(names);
    if (video) state.methods.add(pageData.methods[video.method].name);
    if (curveMetrics.some((metric) => metric.name === params.get("k"))) state.metric = params.get("k");
    const [a, b, edge] = (params.get("w") || "").split(",");
    if (methodNames.includes(a) && methodNames.includes(b)) {
      $("wipe-a").value = a;
      $("wipe-b").value = b;
      $("edge").value = edge;
      $("wipe-box").open = true;
    } else if (!video) {
      $("wipe-box").open = false;
    }
    chosenVideo = video ?? pageData.videos.find((v) => v.key === params.get("c"));
    draw();
    // Links that name a video count that video's frames. URLs written by saveToUrl count the clock's frames.
    const frame = Number(params.get("f")) || 0;
    clock.pause(video ? toClockFrame(video, frame) : frame);
    saveToUrl();
    if (params.has("around")) clock.playAround(Number(params.get("around")));
    $("compare").scrollIntoView();
    goToPlayers();
    return true;
  }

  // Bring the chosen video, or else the first one, into view, and let the keys control the players.
  function goToPlayers() {
    for (const strip of document.querySelectorAll(".filmstrip")) strip.classList.toggle("chosen", strip.dataset.key === chosenVideo?.key);
    (findChosenItem() ?? items[0])?.element.parentElement.scrollIntoView({ block: "nearest" });
    $("play").focus({ preventScroll: true });
  }

  function onControl(element, eventType, action) {
    element.addEventListener(eventType, (event) => {
      action(event);
      if (eventType !== "input") saveToUrl();
    });
  }
  onControl($("prompt"), "change", () => selectPrompt($("prompt").value));
  onControl($("curve"), "change", () => {
    state.metric = $("curve").value;
    draw();
  });
  for (const id of ["wipe-a", "wipe-b"]) onControl($(id), "change", drawSlider);
  onControl($("edge"), "input", placeDivider);
  onControl($("scrub"), "input", () => clock.pause(Number($("scrub").value)));
  for (const id of ["edge", "scrub"]) $(id).addEventListener("change", saveToUrl);
  onControl($("wipe-box"), "toggle", drawSlider);
  function dragDivider(event) {
    const box = $("wipe").getBoundingClientRect();
    $("edge").value = (100 * (event.clientX - box.left)) / box.width;
    placeDivider();
  }
  $("wipe").addEventListener("pointerdown", (event) => {
    $("wipe").setPointerCapture(event.pointerId);
    dragDivider(event);
  });
  $("wipe").addEventListener("pointermove", (event) => $("wipe").hasPointerCapture(event.pointerId) && dragDivider(event));
  onControl($("wipe"), "pointerup", dragDivider);
  onControl($("play"), "click", () => clock.toggle());
  onControl($("back"), "click", () => clock.step(-1));
  onControl($("forth"), "click", () => clock.step(1));
  // After a click on a step, Space plays the videos instead of repeating the step.
  for (const id of ["back", "forth"]) $(id).addEventListener("click", (event) => event.detail && $("play").focus({ preventScroll: true }));
  onControl($("speed"), "change", () => clock.setRate(Number($("speed").value)));
  onControl($("loop"), "change", () => (clock.loop = $("loop").checked));

  // Return whether a key is meant for the players, and neither for the focused element nor for scrolling.
  function isForPlayers({ key, target }) {
    const consumers = key === " " ? "input:not([type=range]), select, button, summary" : "input, select, .scroll";
    if (target.closest(`${consumers}, .playback, #judge`)) return false;
    const hasComeToPlayers = scrollY > 0 || $("compare").contains(target);
    return hasComeToPlayers && (target === $("scrub") || clock.items.some(({ element }) => isInView(element)));
  }
  addEventListener("keydown", (event) => {
    const action = { " ": () => clock.toggle(), ArrowLeft: () => clock.step(-1), ArrowRight: () => clock.step(1) }[event.key];
    if (!action || hasModifier(event) || !isForPlayers(event)) return;
    event.preventDefault();
    if (event.repeat && event.key === " ") return;
    action();
    saveToUrl();
  });
  // Without scripts, a frame or a mark links to that moment of its preview. With scripts, it seeks all players.
  $("filmstrips").addEventListener("click", (event) => {
    const link = event.target.closest("a[data-frame]");
    if (!link || opensElsewhere(event)) return;
    event.preventDefault();
    const { key } = link.closest("[data-key]").dataset;
    const video = pageData.videos.find((candidate) => candidate.key === key);
    chosenVideo = video;
    clock.pause(toClockFrame(video, Number(link.dataset.frame)));
    saveToUrl();
    goToPlayers();
  });
  addEventListener("hashchange", restoreFromUrl);
  window.compareClock = clock;
  if (!restoreFromUrl()) {
    selectPrompt(groups.find((group) => group.open).dataset.prompt);
    // Every model looks fine in its first frame, so the players open on the last one. Play starts from the beginning.
    clock.seek(clock.frames - 1);
    clock.isSuspended = "autoplay" in $("grid").dataset && !matchMedia("(prefers-reduced-motion: reduce)").matches;
  }
}
