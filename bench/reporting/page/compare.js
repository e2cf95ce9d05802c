// The grid of players, the curves below them, the wipe, and the state in the address of the page.
"use strict";
if (shown) {
  const $ = (id) => document.getElementById(id);
  const methodNames = shown.methods.map((method) => method.name);
  const metricOf = (name) => shown.metrics.find((metric) => metric.name === name);
  const drawn = shown.metrics.filter(({ name }) => shown.drawn.includes(name));
  const seeds = [...new Set(shown.videos.map((video) => video.seed))];
  const state = { place: 0, seed: seeds[0], methods: new Set(methodNames), metric: (drawn[0] || shown.metrics[0] || { name: "" }).name };
  const heads = new Map();
  const clock = new Clock(onFrame);
  let items = [];
  let wiped = [];

  const options = (element, pairs) => element.replaceChildren(...pairs.map(([value, text]) => make("option", { value }, text)));
  const titles = shown.methods.map((method) => [method.name, method.title]);
  const videoOf = (place, method, seed) => shown.videos.find((v) => v.prompt === place && shown.methods[v.method].name === method && v.seed === seed);

  options($("curve"), drawn.map((m) => [m.name, m.title]));
  $("curve").parentElement.hidden = !drawn.length;
  for (const id of ["wipe-a", "wipe-b"]) options($(id), titles);
  $("wipe-b").value = (titles[1] || titles[0])[0];
  const groups = [...document.querySelectorAll(".filmstrips")];
  options($("prompt"), groups.map((group) => [group.dataset.prompt, group.querySelector("summary").textContent]));
  for (const method of shown.methods) {
    const box = make("input", { type: "checkbox", value: method.name });
    box.addEventListener("change", () => {
      box.checked ? state.methods.add(method.name) : state.methods.delete(method.name);
      draw();
    });
    $("methods").append(make("label", {}, box, ` ${method.title}`));
  }

  function choosePlace(value) {
    const [place, seed] = value.split("/");
    Object.assign(state, { place: Number(place), seed });
    draw();
  }

  function draw() {
    $("prompt").value = `${state.place}/${state.seed}`;
    $("curve").value = state.metric;
    $("said").textContent = shown.prompts[state.place].text;
    for (const group of groups) group.open = group.dataset.prompt === $("prompt").value;
    $("said").hidden = $("said").textContent === $("prompt").selectedOptions[0]?.textContent;
    for (const strip of document.querySelectorAll(".filmstrips[open] .filmstrip")) strip.hidden = !state.methods.has(strip.dataset.method);
    for (const box of document.querySelectorAll("#methods input")) box.checked = state.methods.has(box.value);
    const known = new Map(items.map((item) => [item.video.key, item]));
    items = methodNames
      .filter((name) => state.methods.has(name))
      .map((name) => videoOf(state.place, name, state.seed))
      .filter(Boolean)
      .map((video) => known.get(video.key) || { video, element: videoElement(video, shown.methods[video.method].title) });
    heads.clear();
    const at = scaleOf(items.map((item) => item.video));
    $("grid").replaceChildren(...items.map((item) => player(item, at)));
    drawWipe();
  }

  function player({ video, element }, at) {
    const method = shown.methods[video.method];
    const metric = metricOf(state.metric);
    const value = metric && video.scores[metric.name];
    const head = make("h3", {}, make("span", { class: "dot", style: `background:${method.colour}` }), make("b", { title: method.title }, method.title));
    const identical = metric && metric.unit === "dB" && value === 200;
    const score = make("span", {}, value == null ? "" : `${metric.title} ${identical ? "identical" : Number(value.toPrecision(3))}`);
    return make("div", { class: "player", "data-method": method.name }, head, element, curve(video, at), make("p", {}, score));
  }

  // One scale for all curves of the metric; logarithmic where the values span more than a factor of twenty.
  function scaleOf(videos) {
    const values = videos.flatMap((v) => (v.lines[state.metric] || []).map((p) => p[1])).filter((v) => v !== null);
    const [low, high] = state.metric === "degradation" ? [0, 3] : values.length ? [Math.min(...values), Math.max(...values)] : [0, 1];
    const map = low > 0 && high > 20 * low ? Math.log : (x) => x;
    const span = map(high) - map(low) || 1;
    return (value) => 36 - (32 * (map(value) - map(low))) / span;
  }

  function curve(video, at) {
    const svg = make("svg", { class: "curve", viewBox: `0 0 ${video.frames} 40`, preserveAspectRatio: "none", role: "img", "aria-label": `${shown.methods[video.method].title} over time; click to seek` });
    if (video.shared) svg.append(make("rect", { class: "shared", x: 0, y: 0, width: video.shared, height: 40 }));
    for (const seam of video.seams) svg.append(make("line", { class: "seam", x1: seam, x2: seam, y1: 34, y2: 40 }));
    for (const [frame, kind] of video.breaks) svg.append(make("line", { class: "cut", x1: frame, x2: frame, y1: 0, y2: 12 }, make("title", {}, kind)));
    let path = "";
    let open = false;
    for (const [frame, value] of video.lines[state.metric] || []) {
      if (value !== null) path += `${open ? "L" : "M"}${frame} ${at(value).toFixed(1)}`;
      open = value !== null;
    }
    svg.append(make("path", { d: path, stroke: shown.methods[video.method].colour }));
    const line = make("line", { class: "head", x1: 0, x2: 0, y1: 0, y2: 40 });
    svg.append(line);
    heads.set(line, video);
    svg.addEventListener("pointerdown", (event) => {
      const box = svg.getBoundingClientRect();
      const frame = ((event.clientX - box.left) / box.width) * video.frames;
      const near = [...video.seams, ...video.breaks.map(([moment]) => moment)].find((tick) => Math.abs(tick - frame) * (box.width / video.frames) <= 4);
      clock.pause();
      clock.seek(frameOf(video, near === undefined ? Math.floor(frame) : near));
      remember();
    });
    return svg;
  }

  // The frame of the clock in the middle of a frame of one video.
  const frameOf = (video, frame) => Math.floor(((frame + 0.5) * clock.fps) / video.fps);

  function drawWipe() {
    const names = $("wipe-box").open ? [$("wipe-b").value, $("wipe-a").value] : [];
    const videos = names.map((name) => videoOf(state.place, name, state.seed)).filter(Boolean);
    if (videos.length !== wiped.length || videos.some((video, i) => video.key !== wiped[i].video.key)) {
      wiped = videos.map((video) => ({ video, element: videoElement(video, shown.methods[video.method].title) }));
      $("wipe").replaceChildren(...wiped.map((item) => item.element), ...(wiped.length > 1 ? [make("div", { class: "line" })] : []));
    }
    const edge = Number($("edge").value);
    if (wiped.length > 1) {
      wiped[1].element.style.clipPath = `inset(0 ${100 - edge}% 0 0)`;
      $("wipe").querySelector(".line").style.left = `${edge}%`;
    }
    const all = [...items, ...wiped];
    if (all.length !== clock.items.length || all.some((item, i) => item !== clock.items[i])) clock.show(all);
    $("scrub").max = Math.max(0, (clock.frames || 1) - 1);
    remember();
    onFrame(clock.frame);
  }

  function onFrame(frame) {
    $("scrub").value = frame;
    $("time").textContent = `${(frame / (clock.fps || 1)).toFixed(1)} s`;
    for (const [line, video] of heads) {
      const own = Math.min(Math.floor(((frame + 0.5) * video.fps) / (clock.fps || 1)), video.frames - 1) + 0.5;
      line.setAttribute("x1", own);
      line.setAttribute("x2", own);
    }
    $("play").textContent = clock.playing ? "⏸" : "▶";
    $("play").setAttribute("aria-label", clock.playing ? "Pause" : "Play");
  }

  // The address keeps prompt, seed, methods, metric, frame and wipe, so that a link shows what its sender saw.
  let touched = location.hash.startsWith("#compare?");
  function remember() {
    if (!touched) return;
    const words = new URLSearchParams({ p: state.place, s: state.seed, m: [...state.methods].join(","), k: state.metric, f: clock.frame });
    if ($("wipe-box").open) words.set("w", [$("wipe-a").value, $("wipe-b").value, $("edge").value].join(","));
    history.replaceState(null, "", `#compare?${words}`);
  }

  function recall() {
    if (!location.hash.startsWith("#compare?")) return false;
    const words = new URLSearchParams(location.hash.slice("#compare?".length));
    const video = shown.videos.find((v) => v.key === words.get("v"));
    if (video) Object.assign(state, { place: video.prompt, seed: video.seed });
    if (shown.prompts[words.get("p")]) state.place = Number(words.get("p"));
    if (seeds.includes(words.get("s"))) state.seed = words.get("s");
    const names = (words.get("m") || "").split(",").filter((name) => methodNames.includes(name));
    if (names.length) state.methods = new Set(names);
    if (video) state.methods.add(shown.methods[video.method].name);
    if (drawn.some((metric) => metric.name === words.get("k"))) state.metric = words.get("k");
    const [a, b, edge] = (words.get("w") || "").split(",");
    if (methodNames.includes(a) && methodNames.includes(b)) {
      $("wipe-a").value = a;
      $("wipe-b").value = b;
      $("edge").value = Number(edge) || 50;
      $("wipe-box").open = true;
    }
    draw();
    clock.pause();
    // The tables of the page count in frames of their video, an address of this script in those of the clock.
    const frame = Number(words.get("f")) || 0;
    clock.seek(video ? frameOf(video, frame) : frame);
    remember();
    if (words.has("around")) clock.playAround(Number(words.get("around")));
    const strip = video && [...document.querySelectorAll(".filmstrips[open] .filmstrip")].find((one) => one.dataset.key === video.key);
    if (strip && words.has("around")) items.find((item) => item.video === video).element.scrollIntoView({ block: "center" });
    else $("compare").scrollIntoView();
    for (const one of document.querySelectorAll(".filmstrip")) one.classList.toggle("chosen", one === strip);
    return true;
  }

  const act = (id, kind, work) => $(id).addEventListener(kind, () => { touched = true; work(); });
  act("prompt", "change", () => choosePlace($("prompt").value));
  act("curve", "change", () => { state.metric = $("curve").value; draw(); });
  for (const id of ["wipe-a", "wipe-b"]) act(id, "change", drawWipe);
  act("edge", "input", drawWipe);
  $("wipe-box").addEventListener("toggle", () => { touched = touched || $("wipe-box").open; drawWipe(); });
  const drag = (event) => {
    const box = $("wipe").getBoundingClientRect();
    $("edge").value = (100 * (event.clientX - box.left)) / box.width;
    touched = true;
    drawWipe();
  };
  $("wipe").addEventListener("pointerdown", drag);
  $("wipe").addEventListener("pointermove", (event) => event.buttons && drag(event));
  act("play", "click", () => { clock.playing ? clock.pause() : clock.play(); remember(); });
  act("back", "click", () => { clock.step(-1); remember(); });
  act("forth", "click", () => { clock.step(1); remember(); });
  act("scrub", "input", () => { clock.pause(); clock.seek(Number($("scrub").value)); remember(); });
  act("speed", "change", () => { clock.rate = Number($("speed").value); });
  act("loop", "change", () => { clock.loop = $("loop").checked; });
  $("grid").addEventListener("pointerdown", () => (touched = true), true);
  addEventListener("keydown", (event) => {
    const box = $("compare").getBoundingClientRect();
    const visible = box.top < innerHeight && box.bottom > 0;
    // Space works what has the focus; arrows mean something of their own only where something is typed or chosen.
    const busy = event.key === " " ? "input, select, textarea, button, summary, a" : "input, select, textarea";
    if (!visible || event.target.closest(busy) || event.ctrlKey || event.metaKey || event.altKey) return;
    const work = { " ": () => (clock.playing ? clock.pause() : clock.play()), ArrowLeft: () => clock.step(-1), ArrowRight: () => clock.step(1) }[event.key];
    if (!work) return;
    event.preventDefault();
    touched = true;
    work();
    remember();
  });
  // Without scripts, a frame or a mark links to that moment of its own video. With scripts, it seeks all players.
  $("filmstrips").addEventListener("click", (event) => {
    const link = event.target.closest("a[data-frame]");
    if (!link || event.ctrlKey || event.metaKey || event.shiftKey) return;
    event.preventDefault();
    const { video, element } = items.find((item) => item.video.key === link.closest(".filmstrip").dataset.key);
    touched = true;
    clock.pause();
    clock.seek(frameOf(video, Number(link.dataset.frame)));
    remember();
    element.parentElement.scrollIntoView({ block: "nearest" });
  });
  addEventListener("hashchange", recall);
  window.compareClock = clock;
  if (!recall()) {
    choosePlace(groups.find((group) => group.open).dataset.prompt);
    // Every model looks fine in its first frame, so the players open on the last one. Play starts from the beginning.
    clock.seek(clock.frames - 1);
  }
}
