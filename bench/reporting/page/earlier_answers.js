// The answers that the blind comparison of an earlier release has left in this browser, in one list for all judges.
"use strict";
class EarlierAnswers {
  constructor(key) {
    this.key = key;
  }
  read(suffix, fallback) {
    return readStorage("localStorage", this.key + suffix) ?? fallback;
  }
  // An answer belongs to the name under which it was exported, or else to the name that was entered last. That may be "".
  groupByName() {
    const exporters = this.read(", exported by", {});
    const lastName = this.read(", judge", "");
    const groups = new Map();
    function findGroup(id) {
      const name = identifyName(exporters[id] ?? lastName);
      if (!groups.has(name)) groups.set(name, { answers: [], takenBack: [] });
      return groups.get(name);
    }
    const answers = this.read("", []);
    for (const answer of answers) findGroup(answer.id).answers.push(answer);
    // If nothing is left of an export without a name, its answers may have been deleted to make room for the next judge.
    const hasUnnamedExport = answers.some(({ id }) => exporters[id] === "");
    const takenBack = this.read(", taken back", []).filter((id) => exporters[id] !== "" || hasUnnamedExport);
    for (const id of takenBack) findGroup(id).takenBack.push(id);
    return groups;
  }
  // Remove a group, once it is stored under a name.
  remove({ answers, takenBack }) {
    const ids = new Set([...answers.map(({ id }) => id), ...takenBack]);
    writeStorage("localStorage", this.key, this.read("", []).filter(({ id }) => !ids.has(id)));
    writeStorage("localStorage", `${this.key}, taken back`, this.read(", taken back", []).filter((id) => !ids.has(id)));
  }
}
