// What the two blind studies share: each person enters a name, and the browser keeps the answers of each name apart.
"use strict";
const tidyName = (name) => name.normalize("NFC").trim().replace(/\s+/g, " ");
const identifyName = (name) => tidyName(name).toLowerCase();
const countNoun = (count, noun) => `${count} ${noun}${count === 1 ? "" : "s"}`;

// Return the time of a new answer. `judge` keeps the later of two answers, so times increase even if the clock is set back.
function createTimestamp(answers) {
  const latest = answers.reduce((time, answer) => Math.max(time, Date.parse(answer.time) || 0), 0);
  return new Date(Math.max(Date.now(), latest + 1)).toISOString();
}

// The person who answers in this tab, and the form of `name_form.html.j2`, which asks for their name.
class Participant {
  // `storagePrefix` and a name make the key of a person's answers. `countAnswers` takes a name.
  // `onEnter` runs after the name has changed.
  constructor({ study, role, storagePrefix, countAnswers, onEnter }) {
    Object.assign(this, { role, storagePrefix, countAnswers, onEnter });
    this.name = "";
    this.nameKey = `longvideo-bench ${role}`;
    this.find = (id) => document.getElementById(`${study}-${id}`);
    this.find("name").addEventListener("input", () => this.explainName());
    this.find("change").addEventListener("click", () => this.enter(""));
    this.find("start").addEventListener("submit", (event) => {
      event.preventDefault();
      this.enter(this.find("name").value);
    });
  }
  // Read the storage every time, because another tab may have changed it.
  load(name = this.name) {
    return readStorage("localStorage", this.storagePrefix + identifyName(name));
  }
  save(answers, name = this.name) {
    writeStorage("localStorage", this.storagePrefix + identifyName(name), answers);
  }
  // Tell the person what their last action did.
  say(text) {
    this.find("status").textContent = text;
    if (text) this.find("status").scrollIntoView({ block: "nearest" });
  }
  // Download the answers, and confirm it. `remarks` are sentences on what is unfinished. Falsy ones are left out.
  export(fileStem, content, numAnswers, remarks) {
    const fileName = `${fileStem}-${this.name.replace(/[^\p{L}\p{M}\p{N}]+/gu, "-")}.json`;
    downloadJson(fileName, content);
    const summary = `Exported ${countNoun(numAnswers, "answer")} to ${fileName}.`;
    this.say([summary, ...remarks.filter(Boolean), "Send the file to the author of this study."].join(" "));
  }
  // A name survives a reload. Another tab asks again, since another person may have opened it.
  resume() {
    this.enter(readStorage("sessionStorage", this.nameKey) ?? "");
  }
  // Without a name, show the form. Its field is empty, so that nobody starts under the previous name by accident.
  enter(name) {
    this.say("");
    this.name = tidyName(name);
    writeStorage("sessionStorage", this.nameKey, this.name);
    this.find("person").textContent = this.name;
    this.find("start").hidden = Boolean(this.name);
    this.find("session").hidden = !this.name;
    this.find("name").value = "";
    this.onEnter();
    if (this.name) return;
    this.explainName();
    this.find("name").focus();
  }
  explainName() {
    const typed = tidyName(this.find("name").value);
    const names = listStorageKeys(this.storagePrefix).filter((name) => this.countAnswers(name));
    const count = typed && this.countAnswers(typed);
    const sentences = [];
    if (count) sentences.push(`You continue with the ${countNoun(count, "answer")} of “${typed}”.`);
    else if (typed) sentences.push(`“${typed}” starts as a new ${this.role}.`);
    if (!count && names.length) {
      sentences.push(`This browser keeps the answers of “${names.join("”, “")}”. To continue or correct yours, enter the same name.`);
    }
    this.find("name-note").textContent = sentences.join(" ");
  }
}
