// Blind comparison: shows unlabeled pairs of videos in random order, stores the answers and exports them as JSON.
"use strict";
if (document.getElementById("judge-data")) {
  const $ = (name) => document.getElementById(`judge-${name}`);
  // Each group has the videos of one prompt and seed. In a blind archive, they have no key, and the run has no name.
  const { study, run, groups } = JSON.parse($("data").textContent);
  const getName = (video) => video.key ?? video.id;
  // An answer that comes sooner after a pair appears was meant for the previous pair.
  const MIN_VIEWING_MS = 500;
  const answerButtons = [...document.querySelectorAll("#judge [data-answer]")];
  const idsFromThisTab = new Set();
  const player = new StudyPlayer({ study: "judge", loop: true, retry: () => goToPair(pair) });
  const container = document.getElementById("judge");
  let pair = null;
  let pairShownAt = 0;
  let acceptsAnswer = false;

  const earlierAnswers = new EarlierAnswers(`longvideo-bench judgements of ${study}`);
  const judge = new Participant({
    study: "judge",
    role: "judge",
    storagePrefix: `longvideo-bench judgements of ${study}, by `,
    countAnswers: (name) => loadAnswers(name).length,
    onEnter: start,
  });
  const loadAnswers = (name) => judge.load(name)?.answers ?? [];
  const loadTakenBack = (name) => judge.load(name)?.takenBack ?? [];

  const joinNames = (a, b) => [a, b].sort().join(" ");
  const identifyPair = (videos) => joinNames(...videos.map(getName));
  const identifyAnswer = (answer) => joinNames(answer.a, answer.b);

  // Store the latest answer on each pair. An earlier export may have any other answer, so the next one takes it back.
  function saveAnswers(answers, name = judge.name, takenBack = loadTakenBack(name)) {
    const kept = [...new Map(answers.map((answer) => [identifyAnswer(answer), answer])).values()];
    const keptIds = new Set(kept.map(({ id }) => id));
    const droppedIds = [...loadAnswers(name), ...answers].map(({ id }) => id).filter((id) => !keptIds.has(id));
    judge.save({ answers: kept, takenBack: [...new Set([...takenBack, ...droppedIds])] }, name);
  }
  // Answers without a name stay where they are until a judge says that they are theirs.
  function adoptEarlierAnswers() {
    for (const [owner, group] of earlierAnswers.groupByName()) {
      const name = owner || ($("claim").checked && judge.name);
      if (!name) continue;
      saveAnswers([...group.answers, ...loadAnswers(name)], name, [...group.takenBack, ...loadTakenBack(name)]);
      earlierAnswers.remove(group);
    }
    const count = earlierAnswers.groupByName().get("")?.answers.length;
    $("claim").checked = false;
    $("claim").nextElementSibling.textContent = `I gave the ${countNoun(count, "answer")} that this browser has without a name.`;
    $("unnamed").hidden = !count;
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
    const numAnswered = pairs.length - listOpenPairs().length;
    $("count").textContent = `${numAnswered} of ${pairs.length} answered`;
    $("position").textContent = `Pair ${numAnswered + 1} of ${pairs.length}`;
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
  function advise() {
    if (!judge.name) return "";
    if (!pair) return "No pair is left. Click “Export JSON” to save your answers in a file.";
    const hasRemovedAll = !loadAnswers().length && loadTakenBack().length;
    return hasRemovedAll ? "Your earlier answers were removed. If you had sent them, your next answer file takes them back." : "";
  }
  // The shorter video of a pair stops at its last frame, which must not be mistaken for a freeze.
  function createLabel(side, video) {
    const formatLength = ({ frames, fps }) => formatSeconds(frames, fps);
    const isShorter = formatLength(video) !== formatLength(player.clock);
    return createElement("h3", {}, isShorter ? `${side}, ends at ${formatLength(video)}` : side);
  }
  function showPair(videos = listOpenPairs()[0]) {
    pair = (judge.name && videos) || null;
    player.clear();
    acceptAnswers(false);
    showProgress();
    $("stage").hidden = !pair;
    $("status").textContent = advise();
    $("warning").textContent = judge.name && describeStorageProblem();
    if (!pair) return;
    const [a, b] = pair;
    const elements = player.show({ "Video A": a, "Video B": b });
    $("a").replaceChildren(createLabel("A", a), elements[0]);
    $("b").replaceChildren(createLabel("B", b), elements[1]);
    $("stage").classList.toggle("wide", a.width >= a.height);
    waitForViewing(elements);
    player.clock.play();
    pairShownAt = performance.now();
  }

  // Show a pair, bring it into view, and let the keys control it.
  function goToPair(videos) {
    showPair(videos);
    if (!judge.name) return;
    $("stage").focus({ preventScroll: true });
    for (const part of pair ? ["controls", "pair"] : ["session"]) $(part).scrollIntoView({ block: "nearest" });
  }

  function start() {
    adoptEarlierAnswers();
    shufflePairs();
    goToPair();
  }
  function submitAnswer(choice) {
    if (!pair || !acceptsAnswer || player.hasFailed) return;
    const randomBytes = [...crypto.getRandomValues(new Uint8Array(8))];
    const id = randomBytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
    const seconds = Math.round((performance.now() - pairShownAt) / 100) / 10;
    idsFromThisTab.add(id);
    const [a, b] = pair;
    const content = a.key ? { a_video: a.id, b_video: b.id } : {}; // A key may later belong to another video.
    const time = createTimestamp(loadAnswers());
    saveAnswers([...loadAnswers(), { id, a: getName(a), b: getName(b), answer: choice, seconds, time, ...content }]);
    goToPair();
  }
  // Undo this tab's last answer, or the last stored answer if this tab has none, and show its pair on the same sides.
  function undo() {
    const stored = loadAnswers();
    const last = stored.findLast((answer) => idsFromThisTab.has(answer.id)) ?? stored.at(-1);
    saveAnswers(stored.filter((answer) => answer !== last));
    const videos = pairs.find((candidate) => identifyPair(candidate) === identifyAnswer(last));
    if (videos && getName(videos[0]) !== last.a) videos.reverse();
    goToPair(videos);
    const label = answerButtons.find(({ dataset }) => dataset.answer === last.answer).textContent;
    judge.say(`Undid “${label}” on ${videos ? "this pair" : "a pair that this page no longer has"}.`);
  }
  // Whoever deletes the answers may be clearing the page for another person, so it then asks for a name.
  function deleteAnswers() {
    const question =
      `Delete the ${countNoun(loadAnswers().length, "answer")} of ${judge.name}? ` +
      `If they were already sent, the next answer file of ${judge.name} takes them back.\n\n` +
      "To let another person judge, cancel and click “Change judge”.";
    if (!confirm(question)) return;
    saveAnswers([]);
    judge.enter("");
  }
  function exportAnswers() {
    const content = { run, judge: judge.name, answers: loadAnswers(), taken_back: loadTakenBack().join(" ") };
    const numOpen = listOpenPairs().length;
    judge.export("judgements", { format: "longvideo-bench judgements 1", ...content }, content.answers.length, [
      numOpen ? `${countNoun(numOpen, "pair")} without an answer will not count.` : "You have answered every pair.",
      "If another person is next, click “Change judge”.",
    ]);
  }

  const actions = { undo, forget: deleteAnswers, export: exportAnswers };
  for (const [name, action] of Object.entries(actions)) $(name).addEventListener("click", action);
  for (const button of answerButtons) button.addEventListener("click", () => submitAnswer(button.dataset.answer));
  guardButtons(container, $("stage"));
  addEventListener("keydown", (event) => {
    if (!pair || ![$("a"), $("b")].some(isInView) || event.target.closest("input:not(#judge-scrub), select, dialog")) return;
    const votes = { a: () => submitAnswer("a"), b: () => submitAnswer("b"), t: () => submitAnswer("tie") };
    runShortcut(event, { ...player.listShortcuts(event), ...votes });
  });
  // Follow the other tabs. If one of them has answered the shown pair, go on to the next.
  addEventListener("storage", () => {
    if (!isOpen()) return;
    if (pair && listOpenPairs().includes(pair)) showProgress();
    else showPair();
  });

  // The report has the comparison in a collapsed block, which loads and plays nothing.
  const isOpen = () => !container.matches("details:not([open])");
  const openOrClose = () => (isOpen() ? judge.resume() : player.clock.pause());
  container.addEventListener("toggle", openOrClose);
  openOrClose();
}
