// Blind comparison: shows unlabeled pairs of videos in random order, stores the answers and exports them as JSON.
"use strict";
if (document.getElementById("judge-data")) {
  const $ = (id) => document.getElementById(id);
  // Each group has the videos of one prompt and seed. In a blind archive, they have no key, and the run has no name.
  const { study, run, groups } = JSON.parse($("judge-data").textContent);
  const getName = (video) => video.key ?? video.id;
  const storageKey = `longvideo-bench judgements of ${study}`;
  const undoneKey = `${storageKey}, taken back`;
  const idsFromThisTab = new Set();
  let storageWorks = true;
  let answers = [];
  let undoneIds = [];
  let pairs = [];
  let pair = null;
  let started = false;
  let pairShownAt = 0;
  const clock = new Clock(() => {});

  // Prefer localStorage to this tab's copy, because another tab may have added or undone answers.
  function loadAnswers() {
    if (!storageWorks) return answers;
    try {
      const stored = JSON.parse(localStorage.getItem(storageKey));
      return Array.isArray(stored) ? stored : answers;
    } catch {
      return answers;
    }
  }
  function loadUndoneIds() {
    try {
      return JSON.parse(localStorage.getItem(undoneKey)) || undoneIds;
    } catch {
      return undoneIds;
    }
  }
  // Record an undone answer. An earlier export may contain it, so the next export has to retract it.
  function saveUndoneId(id) {
    undoneIds = [...loadUndoneIds(), id];
    try {
      localStorage.setItem(undoneKey, JSON.stringify(undoneIds));
    } catch {
      storageWorks = false;
    }
  }
  function saveAnswers(changed) {
    answers = changed;
    try {
      localStorage.setItem(storageKey, JSON.stringify(answers));
    } catch {
      storageWorks = false; // Browsers may deny localStorage to file: pages. The export still has every answer.
    }
    updateCount();
  }
  function updateCount() {
    $("judge-count").textContent = `${answers.length} answered`;
    for (const id of ["judge-export", "judge-undo", "judge-forget"]) $(id).disabled = !answers.length;
  }
  function shuffle(list) {
    for (let i = list.length - 1; i > 0; i -= 1) {
      const j = Math.floor(Math.random() * (i + 1));
      [list[i], list[j]] = [list[j], list[i]];
    }
    return list;
  }
  const getPairId = (a, b) => [a, b].sort().join(" ");
  function listUnjudgedPairs() {
    const judged = new Set(loadAnswers().map((answer) => getPairId(answer.a, answer.b)));
    const unjudged = [];
    for (const videos of groups) {
      for (const [index, a] of videos.entries()) {
        for (const b of videos.slice(index + 1)) {
          if (!judged.has(getPairId(getName(a), getName(b)))) unjudged.push(shuffle([a, b]));
        }
      }
    }
    return shuffle(unjudged);
  }
  function showNextPair() {
    pair = pairs.pop() || null;
    clock.pause();
    $("judge-stage").hidden = !pair;
    if (!pair) {
      $("judge-count").textContent = `${answers.length} answered, no pair left`;
      return;
    }
    const items = pair.map((video, side) => ({ video, element: createVideoElement(video, side ? "Video B" : "Video A") }));
    $("judge-a").replaceChildren(createElement("h3", {}, "A"), items[0].element);
    $("judge-b").replaceChildren(createElement("h3", {}, "B"), items[1].element);
    $("judge-prompt").textContent = pair[0].texts.map(([, text]) => text).join(" → ");
    $("judge-warning").textContent = "";
    for (const { element } of items) {
      element.addEventListener("error", () => {
        if (element.isConnected) $("judge-warning").textContent = UNPLAYABLE_MESSAGE;
      });
    }
    clock.show(items);
    clock.seek(0);
    clock.play();
    pairShownAt = performance.now();
  }
  function submitAnswer(choice) {
    if (!pair || clock.items.some(({ element }) => element.error)) return;
    const randomBytes = [...crypto.getRandomValues(new Uint8Array(8))];
    const id = randomBytes.map((byte) => byte.toString(16).padStart(2, "0")).join("");
    const seconds = Math.round((performance.now() - pairShownAt) / 100) / 10;
    idsFromThisTab.add(id);
    const [a, b] = pair;
    const content = a.key ? { a_video: a.id, b_video: b.id } : {}; // A key may later belong to another video.
    saveAnswers([...loadAnswers(), { id, a: getName(a), b: getName(b), answer: choice, seconds, ...content }]);
    showNextPair();
  }
  // Undo this tab's last answer, or the last stored answer if this tab has none, and show its pair again.
  function undo() {
    const stored = loadAnswers();
    const last = stored.filter((answer) => idsFromThisTab.has(answer.id)).at(-1) || stored.at(-1);
    saveAnswers(stored.filter((answer) => answer !== last));
    if (!last) return;
    saveUndoneId(last.id);
    const undone = [last.a, last.b].map((name) => groups.flat().find((video) => getName(video) === name));
    if (!started || !undone[0] || !undone[1]) return;
    if (pair) pairs.push(pair);
    pairs = pairs.filter(([a, b]) => getPairId(getName(a), getName(b)) !== getPairId(last.a, last.b));
    pairs.push(undone);
    showNextPair();
  }
  function exportAnswers() {
    downloadJson("judgements.json", {
      format: "longvideo-bench judgements 1",
      run,
      judge: $("judge-name").value.trim(),
      answers: loadAnswers(),
      taken_back: loadUndoneIds().join(" "),
    });
  }
  $("judge-start").addEventListener("click", () => {
    started = true;
    pairs = listUnjudgedPairs();
    showNextPair();
  });
  for (const button of document.querySelectorAll("#judge [data-answer]")) {
    button.addEventListener("click", () => submitAnswer(button.dataset.answer));
  }
  $("judge-export").addEventListener("click", exportAnswers);
  $("judge-undo").addEventListener("click", undo);
  $("judge-forget").addEventListener("click", () => {
    if (confirm(`Delete all ${loadAnswers().length} answers? Answers that you have not exported will be lost.`)) saveAnswers([]);
  });
  addEventListener("keydown", (event) => {
    const choice = { a: "a", b: "b", t: "tie" }[event.key.toLowerCase()];
    if (!choice || !pair || event.repeat || event.ctrlKey || event.metaKey || event.altKey) return;
    const box = $("judge-stage").getBoundingClientRect();
    const visible = box.top < innerHeight && box.bottom > 0;
    if (visible && !event.target.closest("input, select")) submitAnswer(choice);
  });
  answers = loadAnswers();
  updateCount();
}
