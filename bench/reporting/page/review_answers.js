// What the browser keeps of a review: the saved answers, the steps that Undo reverts, and the drafts.
// All are stored by reviewer and video content, so they also survive a new report on the same videos.
"use strict";
class ReviewAnswers {
  constructor(reviewer, videos, minWatchedFraction) {
    Object.assign(this, { reviewer, videos, minWatchedFraction });
  }
  // Return the stored answers by their videos' ids. A withdrawn answer has the kind "withdrawn".
  load(name) {
    return this.reviewer.load(name) ?? {};
  }
  // Return the answer that counts for a video, or null.
  find(video, answers = this.load()) {
    const answer = answers[video.id];
    return answer && answer.kind !== "withdrawn" && answer.frames >= this.minWatchedFraction * video.frames ? answer : null;
  }
  listAnswered(name) {
    const answers = this.load(name);
    return this.videos.filter((video) => this.find(video, answers));
  }
  // Withdrawn answers are exported too, because an earlier export may have them.
  listForExport() {
    const answers = this.load();
    return [...new Set(this.videos.map((video) => answers[video.id]))].filter(Boolean);
  }
  write(video, content) {
    const answers = this.load();
    answers[video.id] = { video: video.id, frames: video.frames, ...content, time: createTimestamp(Object.values(answers)) };
    this.reviewer.save(answers);
  }
  // Save a form, which has a kind, a frame and a comment.
  save(video, form) {
    const saved = this.find(video);
    const step = { video: video.id, previous: this.load()[video.id] };
    if (!saved || !areEqualForms(saved, form)) this.writePart("history", [...this.loadHistory(), step]);
    this.write(video, form);
    this.setDraft(video, null);
  }
  // Revert the latest save on this page's videos. Return its video and the undone answer, or null.
  undo() {
    const answered = new Map(this.listAnswered().map((video) => [video.id, video]));
    const history = this.loadHistory();
    const index = history.findLastIndex((step) => answered.has(step.video));
    if (index < 0) return null;
    const video = answered.get(history[index].video);
    const undone = this.find(video);
    this.write(video, history[index].previous ?? { kind: "withdrawn" });
    this.writePart("history", history.toSpliced(index, 1));
    return { video, undone };
  }
  // Return the saves in their order. The page of an earlier release recorded none, so its answers count as first saves.
  loadHistory() {
    const history = this.readPart("history");
    const recorded = new Set(history.map((step) => step.video));
    const others = Object.values(this.load()).filter((answer) => answer.kind !== "withdrawn" && !recorded.has(answer.video));
    others.sort((a, b) => Date.parse(a.time) - Date.parse(b.time));
    return [...others.map(({ video }) => ({ video })), ...history];
  }
  // Return the unsaved forms on this page's videos, with the latest one last.
  listDrafts() {
    const ids = new Set(this.videos.map(({ id }) => id));
    return this.readPart("drafts").filter((draft) => ids.has(draft.video));
  }
  setDraft(video, form) {
    const others = this.readPart("drafts").filter((draft) => draft.video !== video.id);
    this.writePart("drafts", form ? [...others, { ...form, video: video.id }] : others);
  }
  readPart(part) {
    return readStorage("localStorage", this.getKey(part)) ?? [];
  }
  writePart(part, list) {
    writeStorage("localStorage", this.getKey(part), list);
  }
  getKey(part) {
    return `longvideo-bench review ${part} of ${identifyName(this.reviewer.name)}`;
  }
}

const areEqualForms = (a, b) => a.kind === b.kind && a.frame === b.frame && a.comment === b.comment;
