// Blind comparison: shows unlabeled pairs of videos in random order, stores the answers and exports them as JSON.
"use strict";
if (document.getElementById("judge-data")) {
  const $ = (name) => document.getElementById(`judge-${name}`);
  // Every two videos of a group are a pair. In a blind archive, they have no key, and the run has no name.
  const { study, run, groups, questions: askedQuestions } = JSON.parse($("data").textContent);
  const questions = askedQuestions.length ? askedQuestions : [undefined]; // The default question is not stored.
  const getName = (video) => video.key ?? video.id;
  // An answer that comes sooner after a pair appears was meant for the previous pair.
  const MIN_VIEWING_MS = 500;
  const answerButtons = [...document.querySelectorAll("#judge [data-answer]")];
  const form = new JudgeChoices(askedQuestions.length ? [...$("questions").querySelectorAll(".question")] : [$("pair")]);
  const idsFromThisTab = new Set();
  const player = new StudyPlayer({ study: "judge", loop: true, retry: () => goToPair(pair, form.choices) });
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
  const identifyAnsweredPair = (answer) => joinNames(answer.a, answer.b);
  const identifyTask = (pairName, question = "") => `${pairName} ${identifyName(question)}`;
  const identifyAnswer = (answer) => identifyTask(identifyAnsweredPair(answer), answer.question);
  const listTasks = (pairName) => questions.map((question) => identifyTask(pairName, question));
  // The browser may also have answers to the questions of an earlier report.
  const isAsked = (answer) => listTasks(identifyAnsweredPair(answer)).includes(identifyAnswer(answer));

  // A draft has the choices on a pair that is not finished. It survives a reload, but is not exported.
  const getDraftKey = () => `longvideo-bench draft of ${study} ${JSON.stringify(askedQuestions)}, by ${identifyName(judge.name)}`;
  function saveDraft() {
    const draft = pair && !form.isEmpty ? { a: getName(pair[0]), b: getName(pair[1]), choices: form.choices } : null;
    writeStorage("localStorage", getDraftKey(), draft);
  }

  // Store the latest answer on each pair and question. An earlier export may have any other answer, so the next one takes it back.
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
    return pairs.filter((videos) => !listTasks(identifyPair(videos)).every((task) => answered.has(task)));
  }
  // Return the pair of an answer or a draft, on the same sides. It is undefined if `candidates` lacks it.
  function findPair(answer, candidates) {
    const videos = candidates.find((candidate) => identifyPair(candidate) === identifyAnsweredPair(answer));
    return videos && getName(videos[0]) !== answer.a ? videos.reverse() : videos;
  }

  function showProgress() {
    const count = loadAnswers().length;
    const numAnswered = pairs.length - listOpenPairs().length;
    $("count").textContent = `${numAnswered} of ${pairs.length} answered`;
    $("position").textContent = `Pair ${numAnswered + 1} of ${pairs.length}`;
    $("undo").disabled = form.isEmpty && !loadAnswers().some(isAsked);
    $("forget").disabled = !count;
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
  function showPair(videos = listOpenPairs()[0], choices = []) {
    pair = (judge.name && videos) || null;
    form.reset(choices);
    player.clear();
    acceptAnswers(false);
    showProgress();
    $("stage").hidden = !pair;
    $("status").textContent = advise();
    $("warning").textContent = judge.name && describeStorageProblem();
    if (!pair) {
      player.setFullScreen(false);
      return;
    }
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
  function goToPair(videos, choices) {
    showPair(videos, choices);
    if (!judge.name) return;
    $("stage").focus({ preventScroll: true });
    for (const part of pair ? ["controls", "questions", "pair", "prompt"] : ["session"]) $(part)?.scrollIntoView({ block: "nearest" });
  }

  function start() {
    adoptEarlierAnswers();
    shufflePairs();
    const draft = readStorage("localStorage", getDraftKey());
    const videos = draft && findPair(draft, listOpenPairs());
    if (videos) goToPair(videos, draft.choices);
    else goToPair();
  }
  // Answer a question, by default the marked one. The last answer on a pair stores all of them.
  function choose(choice, index) {
    if (!pair || !acceptsAnswer || !player.isReady) return;
    form.choose(choice, index);
    if (form.isComplete) {
      saveAnswers([...loadAnswers(), ...questions.map(createAnswer)]);
      goToPair();
    } else {
      showProgress();
      showCurrentQuestion();
    }
    saveDraft();
  }
  const showCurrentQuestion = () => form.groups[form.current].scrollIntoView({ block: "nearest" });
  function moveQuestion(steps) {
    form.select(form.current + steps);
    showCurrentQuestion();
  }
  function createAnswer(question, index) {
    const randomBytes = [...crypto.getRandomValues(new Uint8Array(8))];
    const id = randomBytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
    const seconds = Math.round((performance.now() - pairShownAt) / 100) / 10;
    idsFromThisTab.add(id);
    const [a, b] = pair;
    const content = a.key ? { a_video: a.id, b_video: b.id } : {}; // A key may later belong to another video.
    const time = createTimestamp(loadAnswers());
    return { id, a: getName(a), b: getName(b), question, answer: form.choices[index], seconds, time, ...content };
  }
  // Clear the choices on an unfinished pair. Without any, take back the last pair.
  function undo() {
    if (form.isEmpty) {
      undoLastPair();
      return;
    }
    goToPair(pair);
    saveDraft();
    judge.say("Cleared your choices on this pair.");
  }
  // Undo this tab's last pair, or the last stored pair if this tab has none, and show it on the same sides.
  function undoLastPair() {
    const asked = loadAnswers().filter(isAsked);
    const last = asked.findLast((answer) => idsFromThisTab.has(answer.id)) ?? asked.at(-1);
    const undone = asked.filter((answer) => identifyAnsweredPair(answer) === identifyAnsweredPair(last));
    saveAnswers(loadAnswers().filter((answer) => !undone.some(({ id }) => id === answer.id)));
    const videos = findPair(last, pairs);
    goToPair(videos);
    const labels = undone.map(({ answer }) => answerButtons.find(({ dataset }) => dataset.answer === answer).textContent);
    judge.say(`Undid “${labels.join("”, “")}” on ${videos ? "this pair" : "a pair that this page no longer has"}.`);
  }
  // Whoever deletes the answers may be clearing the page for another person, so it then asks for a name.
  function deleteAnswers() {
    const question =
      `Delete the ${countNoun(loadAnswers().length, "answer")} of ${judge.name}? ` +
      `If they were already sent, the next answer file of ${judge.name} takes them back. ` +
      "Answers from another browser stay, so delete them there too.\n\n" +
      "To let another person judge, cancel and click “Change judge”.";
    if (!confirm(question)) return;
    saveAnswers([]);
    form.reset();
    saveDraft();
    judge.enter("");
  }
  function exportAnswers() {
    const content = { run, judge: judge.name, answers: loadAnswers(), taken_back: loadTakenBack().join(" ") };
    const numOpen = listOpenPairs().length;
    judge.export("judgements", { format: "longvideo-bench judgements 1", ...content }, content.answers.length, [
      numOpen ? `${countNoun(numOpen, "pair")} without an answer will not count.` : "You have answered every pair.",
      !form.isEmpty && "The file lacks the shown pair until you have answered all of its questions.",
      "If another person is next, click “Change judge”.",
    ]);
  }

  const actions = { undo, forget: deleteAnswers, export: exportAnswers };
  for (const [name, action] of Object.entries(actions)) $(name).addEventListener("click", action);
  for (const button of answerButtons) {
    const index = form.groups.findIndex((group) => group.contains(button));
    button.addEventListener("click", () => choose(button.dataset.answer, index));
  }
  guardButtons(container, $("stage"));
  addEventListener("keydown", (event) => {
    if (!pair || ![$("a"), $("b"), form.groups[form.current]].some(isInView) || event.target.closest("input:not(#judge-scrub), select, dialog")) return;
    const votes = { a: () => choose("a"), b: () => choose("b"), t: () => choose("tie") };
    const moves = questions.length > 1 && { arrowup: () => moveQuestion(-1), arrowdown: () => moveQuestion(1) };
    runShortcut(event, { ...player.listShortcuts(event), ...votes, ...moves });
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
