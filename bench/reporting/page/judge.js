// Blind comparison: shows unlabeled pairs of videos in random order, stores the answers and exports them as JSON.
"use strict";
if (document.getElementById("judge-data")) {
  const $ = (name) => document.getElementById(`judge-${name}`);
  // Each group has the videos of one prompt and seed. In a blind archive, they have no key, and the run has no name.
  const { study, run, groups } = JSON.parse($("data").textContent);
  const getName = (video) => video.key ?? video.id;
  // An answer that comes sooner after a pair appears is the second half of a double click or of a repeated key.
  const MIN_VIEWING_MS = 500;
  const answerButtons = document.querySelectorAll("#judge [data-answer]");
  const idsFromThisTab = new Set();
  const clock = new Clock(() => {});
  let started = false;
  let pair = null;
  let pairShownAt = 0;
  let acceptsAnswer = false;

  // Read the storage every time, because another tab may have changed it.
  const ANSWERS_KEY = `longvideo-bench judgements of ${study}`;
  const TAKEN_BACK_KEY = `${ANSWERS_KEY}, taken back`;
  const JUDGE_KEY = `${ANSWERS_KEY}, judge`;
  const EXPORTERS_KEY = `${ANSWERS_KEY}, exported by`;
  const loadAnswers = () => readStorage("localStorage", ANSWERS_KEY) ?? [];
  const loadTakenBack = () => readStorage("localStorage", TAKEN_BACK_KEY) ?? [];

  const joinNames = (a, b) => [a, b].sort().join(" ");
  const identifyPair = (videos) => joinNames(...videos.map(getName));
  const identifyAnswer = (answer) => joinNames(answer.a, answer.b);

  // Store the latest answer on each pair. An earlier export may have any other answer, so the next one takes it back.
  function saveAnswers(answers) {
    const kept = [...new Map(answers.map((answer) => [identifyAnswer(answer), answer])).values()];
    const keptIds = new Set(kept.map(({ id }) => id));
    const droppedIds = loadAnswers().map(({ id }) => id).filter((id) => !keptIds.has(id));
    if (droppedIds.length) writeStorage("localStorage", TAKEN_BACK_KEY, [...loadTakenBack(), ...droppedIds]);
    writeStorage("localStorage", ANSWERS_KEY, kept);
  }

  function shuffle(list) {
    for (let i = list.length - 1; i > 0; i -= 1) {
      const j = Math.floor(Math.random() * (i + 1));
      [list[i], list[j]] = [list[j], list[i]];
    }
    return list;
  }
  const pairs = groups.flatMap((videos) => videos.flatMap((a, index) => videos.slice(index + 1).map((b) => [a, b])));
  const shufflePairs = () => shuffle(pairs).forEach(shuffle);
  function listOpenPairs() {
    const answered = new Set(loadAnswers().map(identifyAnswer));
    return pairs.filter((videos) => !answered.has(identifyPair(videos)));
  }

  function showProgress() {
    const count = loadAnswers().length;
    $("count").textContent = `${count} answered${started && !pair ? ", no pair left" : ""}`;
    $("undo").disabled = $("forget").disabled = !count;
    $("export").disabled = !count && !loadTakenBack().length;
  }
  function acceptAnswers(accepts) {
    acceptsAnswer = accepts;
    for (const button of answerButtons) button.setAttribute("aria-disabled", !accepts); // Unlike `disabled`, it keeps the focus.
  }
  // Accept an answer shortly after both videos have appeared.
  async function waitForViewing(elements) {
    await Promise.all(elements.map((element) => new Promise((done) => element.addEventListener("loadeddata", done))));
    await new Promise((done) => setTimeout(done, MIN_VIEWING_MS));
    if (elements[0].isConnected) acceptAnswers(true);
  }
  function showPair(videos = listOpenPairs()[0]) {
    pair = (started && videos) || null;
    clock.pause();
    acceptAnswers(false);
    showProgress();
    $("stage").hidden = !pair;
    $("warning").textContent = describeStorageProblem();
    if (!pair) return;
    const items = pair.map((video, side) => ({ video, element: createVideoElement(video, side ? "Video B" : "Video A") }));
    $("a").replaceChildren(createElement("h3", {}, "A"), items[0].element);
    $("b").replaceChildren(createElement("h3", {}, "B"), items[1].element);
    $("prompt").textContent = pair[0].texts.map(([, text]) => text).join(" → ");
    for (const { element } of items) {
      element.addEventListener("error", () => {
        if (element.isConnected) $("warning").textContent = UNPLAYABLE_MESSAGE;
      });
    }
    waitForViewing(items.map(({ element }) => element));
    clock.show(items);
    clock.seek(0);
    clock.play();
    pairShownAt = performance.now();
  }

  function start() {
    started = true;
    shufflePairs();
    showPair();
    $("stage").focus({ preventScroll: true });
    $("stage").scrollIntoView({ block: "nearest" });
  }
  function submitAnswer(choice) {
    if (!pair || !acceptsAnswer || clock.items.some(({ element }) => element.error)) return;
    const randomBytes = [...crypto.getRandomValues(new Uint8Array(8))];
    const id = randomBytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
    const seconds = Math.round((performance.now() - pairShownAt) / 100) / 10;
    idsFromThisTab.add(id);
    const [a, b] = pair;
    const content = a.key ? { a_video: a.id, b_video: b.id } : {}; // A key may later belong to another video.
    saveAnswers([...loadAnswers(), { id, a: getName(a), b: getName(b), answer: choice, seconds, ...content }]);
    showPair();
  }
  // Undo this tab's last answer, or the last stored answer if this tab has none, and show its pair again.
  function undo() {
    const stored = loadAnswers();
    const last = stored.findLast((answer) => idsFromThisTab.has(answer.id)) ?? stored.at(-1);
    saveAnswers(stored.filter((answer) => answer !== last));
    showPair(last && pairs.find((videos) => identifyPair(videos) === identifyAnswer(last)));
  }
  function deleteAnswers() {
    const question =
      `Delete all ${loadAnswers().length} answers? If you have already sent them, ` +
      "your next export under the same name takes them back.";
    if (!confirm(question)) return;
    saveAnswers([]);
    shufflePairs();
    showPair();
  }
  // The next person at this browser must not take back the answers that were exported under another name.
  function exportAnswers() {
    saveAnswers(loadAnswers());
    const judge = $("name").value.trim();
    const person = judge.toLowerCase();
    const answers = loadAnswers();
    const exporters = readStorage("localStorage", EXPORTERS_KEY) ?? {};
    for (const { id } of answers) exporters[id] = person;
    writeStorage("localStorage", EXPORTERS_KEY, exporters);
    const takenBack = loadTakenBack().filter((id) => !exporters[id] || exporters[id] === person);
    downloadJson("judgements.json", { format: "longvideo-bench judgements 1", run, judge, answers, taken_back: takenBack.join(" ") });
    showProgress();
  }
  const showName = () => ($("name").value = readStorage("localStorage", JUDGE_KEY) ?? "");

  const actions = { start, undo, forget: deleteAnswers, export: exportAnswers };
  for (const [name, action] of Object.entries(actions)) $(name).addEventListener("click", action);
  for (const button of answerButtons) {
    // A system can be set to allow a double click more time than `MIN_VIEWING_MS`.
    button.addEventListener("click", (event) => event.detail < 2 && submitAnswer(button.dataset.answer));
  }
  $("name").addEventListener("input", () => writeStorage("localStorage", JUDGE_KEY, $("name").value));
  $("name").addEventListener("keydown", (event) => event.key === "Enter" && !event.isComposing && start());
  addEventListener("keydown", (event) => {
    const choice = { a: "a", b: "b", t: "tie" }[readShortcut(event)];
    if (!choice || event.repeat || hasModifier(event) || event.target.closest("input, select")) return;
    if (isInView($("a"))) submitAnswer(choice);
  });
  // Follow the other tabs. If one of them has answered the shown pair, go on to the next.
  addEventListener("storage", ({ key }) => {
    if (key === JUDGE_KEY) showName();
    if (pair && listOpenPairs().includes(pair)) showProgress();
    else showPair();
  });
  showName();
  showProgress();
}
