// Blind review: shows one unlabeled video at a time, stores its first failure, and exports the answers as JSON.
"use strict";
if (document.getElementById("review-data")) {
  const $ = (name) => document.getElementById(`review-${name}`);
  const findAll = (selector) => [...document.querySelectorAll(`#review ${selector}`)];
  const { format, minWatchedFraction, prompts } = JSON.parse($("data").textContent);
  const videos = prompts.flat();
  const NO_MARK = { kind: null, frame: null };
  let position = 0;
  let mark = NO_MARK;
  const isOpen = () => document.documentElement.classList.contains("reviewing");

  const player = new StudyPlayer({ study: "review", loop: false, retry: () => showVideo(position) });
  const { clock } = player;
  const reviewer = new Participant({
    study: "review",
    role: "reviewer",
    storagePrefix: "longvideo-bench review by ",
    countAnswers: (name) => answers.listAnswered(name).length,
    onEnter: start,
  });
  const answers = new ReviewAnswers(reviewer, videos, minWatchedFraction);

  function findFirstUnanswered() {
    const stored = answers.load();
    const index = videos.findIndex((video) => !answers.find(video, stored));
    return index < 0 ? videos.length : index;
  }
  function listFinishedPrompts() {
    const answered = new Set(answers.listAnswered());
    return prompts.filter((prompt) => prompt.every((video) => answered.has(video)));
  }

  // A form has a mark and a comment. It is a draft while it differs from the saved answer.
  function readForm() {
    const key = findMistypedKey();
    if (!key) return { ...mark, comment: $("comment").value.trim() };
    const kind = findAll("[data-kind]").find(({ dataset }) => dataset.shortcut === key)?.dataset.kind ?? mark.kind;
    return { ...createMark(kind, mark.frame), comment: "" };
  }
  // "Other" sends the keys to the comment. A single letter there is no description, but was meant as a shortcut.
  const findMistypedKey = () => mark.kind === "other" && /^([a-z])\1*$/.exec($("comment").value.trim().toLowerCase())?.[1];
  const createMark = (kind, frame) => ({ kind, frame: kind === "none" ? null : kind === "broken" ? 0 : frame });
  const findDraft = (video) => answers.listDrafts().find((draft) => draft.video === video.id);
  const createCommentForm = (comment = "") => ({ ...NO_MARK, comment });
  // A failure that was marked in a longer preview may lie beyond the end of this one.
  const fitForm = (video, form) => (form.frame >= video.frames ? { ...form, kind: "none", frame: null } : form);
  const readSavedForm = (video) => fitForm(video, answers.find(video) ?? createCommentForm());
  function keepDraft(video, form) {
    answers.setDraft(video, areEqualForms(form, readSavedForm(video)) ? null : form);
  }
  function onFormChange() {
    keepDraft(videos[position], readForm());
    showMark();
  }

  function describeMark(video, { kind, frame }) {
    const button = findAll("[data-kind]").find(({ dataset }) => dataset.kind === kind);
    const label = button.querySelector("b").textContent.toLowerCase();
    return frame === null ? label : `${label} at ${formatSeconds(frame, video.fps)}`;
  }
  const quoteForm = (video, form) => `“${[describeMark(video, form), form.comment].filter(Boolean).join(": ")}”`;

  function showMark() {
    const video = videos[position];
    for (const button of findAll("[data-kind]")) button.setAttribute("aria-pressed", button.dataset.kind === mark.kind);
    $("mark").hidden = mark.frame === null;
    $("mark").style.setProperty("--position", mark.frame / Math.max(1, video.frames - 1));
    const form = readForm();
    const saved = form.kind && describeMark(video, form) + (form.comment ? ", with the comment" : "");
    $("save").lastElementChild.textContent = saved ? `Save: ${saved}` : "Mark the first failure";
    $("comment").placeholder = mark.kind === "other" ? "Describe the failure" : "Comment (optional)";
    $("save").disabled = !mark.kind;
    showProgress();
  }

  function showProgress() {
    const prompt = prompts.find((candidate) => candidate.includes(videos[position]));
    const parts = [`Finished prompts: ${listFinishedPrompts().length} of ${prompts.length}`];
    if (prompt) parts.push(`video ${prompt.indexOf(videos[position]) + 1} of ${prompt.length}`);
    $("progress").textContent = parts.join(" · ");
    $("undo").disabled = !mark.kind && !answers.listAnswered().length;
    $("warning").textContent = describeStorageProblem();
  }

  function createThumbnail(video, frame, index) {
    const offset = (100 * index) / Math.max(1, video.stripFrames.length - 1);
    const style = `aspect-ratio:${video.width}/${video.height};object-position:${offset}%`;
    const time = formatSeconds(frame, video.fps);
    const image = createElement("img", { src: video.strip, alt: "", style });
    const link = createElement("a", { href: "#review", "data-time": time, "aria-label": time, tabindex: "-1" }, image);
    link.addEventListener("click", (event) => {
      event.preventDefault();
      clock.pause(frame);
      $("stage").focus({ preventScroll: true });
    });
    return link;
  }

  function showVideo(index) {
    player.clear();
    position = index;
    mark = NO_MARK;
    const video = videos[position];
    const draft = video && findDraft(video);
    $("stage").hidden = !video;
    $("done").hidden = Boolean(video);
    reviewer.say(draft ? "Your draft for this video is not saved yet." : "");
    showProgress();
    if (!video) {
      player.setFullScreen(false);
      return;
    }
    $("screen").replaceChildren(...player.show({ "The video to review": video }));
    $("frames").replaceChildren(...video.stripFrames.map((frame, number) => createThumbnail(video, frame, number)));
    $("frames").style.setProperty("--aspect", video.width / video.height);
    const { kind, frame, comment } = draft ? fitForm(video, draft) : readSavedForm(video);
    mark = { kind, frame };
    $("comment").value = comment;
    showMark();
    clock.seek(frame ?? 0);
    if (!kind) clock.play();
    $("stage").focus({ preventScroll: true });
    for (const view of [window, player.container]) view.scrollTo(0, 0);
  }

  function requirePicture() {
    if (!player.isReady) player.showLoadState();
    return player.isReady;
  }
  function setMark(kind) {
    if (!requirePicture()) return;
    if (findMistypedKey()) $("comment").value = "";
    mark = createMark(kind, clock.frame);
    clock.pause(mark.frame ?? clock.frame);
    onFormChange();
    if (kind === "other") $("comment").focus(); // Its button asks for a description.
  }
  function save() {
    if (!requirePicture()) return;
    const form = readForm();
    if (!form.kind) {
      reviewer.say("Choose a kind of failure, or “No failure”, before you save.");
    } else if (form.kind === "other" && !form.comment) {
      reviewer.say("Describe the failure in the comment, and save again.");
      $("comment").focus();
    } else {
      answers.save(videos[position], form);
      showVideo(findFirstUnanswered());
    }
  }
  // Discard a mark that is not saved, or else the new comment of a saved answer. Without either, revert the latest save.
  function undo() {
    const video = videos[position];
    if (mark.kind && findDraft(video)) {
      const form = readForm();
      const saved = readSavedForm(video);
      const hasNewMark = form.kind !== saved.kind || form.frame !== saved.frame;
      keepDraft(video, hasNewMark ? { kind: saved.kind, frame: saved.frame, comment: form.comment } : saved);
      showUndone(video, hasNewMark ? { ...form, comment: "" } : form, "Discarded the unsaved");
    } else {
      const step = answers.undo();
      if (step) showUndone(step.video, step.undone, "Undid");
    }
  }
  // A video that is left without an answer keeps its comment as a draft.
  function showUndone(video, form, verb) {
    const restored = answers.find(video);
    if (!restored && !findDraft(video)) keepDraft(video, createCommentForm(form.comment));
    showVideo(videos.indexOf(video));
    const outcome = restored ? `Your answer is ${quoteForm(video, restored)} again.` : "This video has no answer now.";
    reviewer.say(`${verb} ${quoteForm(video, form)}. ${outcome}`);
  }
  // No video can be skipped, because the finished prompts would no longer be a random sample.
  function move(steps) {
    const index = Math.max(0, Math.min(position + steps, findFirstUnanswered()));
    if (index !== position) showVideo(index);
  }
  function exportAnswers() {
    const rows = answers.listForExport();
    if (!rows.length) {
      reviewer.say("There is nothing to export yet. Save an answer first.");
      return;
    }
    const finished = listFinishedPrompts();
    const numAnswers = answers.listAnswered().length;
    const numUnfinished = numAnswers - finished.flat().length;
    const numDrafts = answers.listDrafts().length;
    reviewer.export("review", { format, reviewer: reviewer.name, answers: rows }, numAnswers, [
      `Finished prompts: ${finished.length} of ${prompts.length}.`,
      numUnfinished && `${countNoun(numUnfinished, "answer")} will not count until you review all videos of the same prompt.`,
      numDrafts && `The file lacks ${countNoun(numDrafts, "draft")} that you have not saved.`,
    ]);
  }

  // Continue with the latest draft, or else with the first video that has no answer.
  function start() {
    if (reviewer.name) {
      const draft = answers.listDrafts().at(-1);
      const index = draft ? videos.findIndex(({ id }) => id === draft.video) : videos.length;
      showVideo(Math.min(index, findFirstUnanswered()));
      return;
    }
    player.clear();
    player.setFullScreen(false);
    $("stage").hidden = $("done").hidden = true;
    $("progress").textContent = "";
  }

  const actions = { undo, export: exportAnswers, save };
  for (const [name, action] of Object.entries(actions)) $(name).addEventListener("click", action);
  for (const button of findAll("[data-kind]")) button.addEventListener("click", () => setMark(button.dataset.kind));
  for (const button of findAll("[data-move]")) button.addEventListener("click", () => move(Number(button.dataset.move)));
  $("comment").addEventListener("input", onFormChange);
  guardButtons(player.container, $("stage"));

  // While the video stays, a click on a control leaves the focus in a begun comment. Further letters would run as
  // shortcuts. A click on a kind or on the video ends the comment.
  let commentedPosition = null;
  function noteFocus({ target }) {
    const isControl = target.closest("#review-player, #review-answer, button") && !target.closest("#review-screen, [data-kind]");
    commentedPosition = isControl && document.activeElement === $("comment") && readForm().comment ? position : null;
  }
  const restoreFocus = () => commentedPosition === position && $("comment").focus({ preventScroll: true });
  for (const type of ["pointerdown", "keydown"]) player.container.addEventListener(type, noteFocus, { capture: true });
  for (const type of ["pointerup", "click"]) player.container.addEventListener(type, restoreFocus); // A disabled button gets no click.

  function listShortcuts(event) {
    const general = { u: undo, e: exportAnswers, pageup: () => move(-1), pagedown: () => move(1) };
    if (!videos[position]) return general;
    if (event.target === $("comment")) return { enter: save, escape: leaveComment };
    const shortcuts = { ...general, ...player.listShortcuts(event), c: () => $("comment").focus(), enter: save };
    for (const { dataset } of findAll("[data-kind]")) shortcuts[dataset.shortcut] = () => setMark(dataset.kind);
    return shortcuts;
  }
  const leaveComment = () => $("stage").focus({ preventScroll: true });
  addEventListener("keydown", (event) => {
    if (isOpen() && reviewer.name) runShortcut(event, listShortcuts(event));
  });

  const openOrClose = () => (isOpen() ? reviewer.resume() : clock.pause());
  addEventListener("hashchange", openOrClose);
  addEventListener("load", openOrClose); // Any earlier, the jump to #review would take the focus away.
}
