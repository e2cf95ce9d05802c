// The choices that a judge has made on the shown pair, one per question, until all questions have one.
"use strict";
class JudgeChoices {
  // `groups` has the element around the buttons of each question.
  constructor(groups) {
    this.groups = groups;
    this.reset();
  }
  // Start with some choices, of which any may be null.
  reset(choices = []) {
    this.choices = this.groups.map((_, index) => choices[index] ?? null);
    this.select(this.choices.indexOf(null));
  }
  get isComplete() {
    return !this.choices.includes(null);
  }
  get isEmpty() {
    return !this.choices.some(Boolean);
  }
  // Answer a question, and go on to the first one without an answer.
  choose(choice, index = this.current) {
    this.reset(this.choices.with(index, choice));
  }
  // Select the question that the keys answer.
  select(index) {
    this.current = Math.max(0, Math.min(index, this.groups.length - 1));
    if (this.groups.length < 2) return;
    this.groups.forEach((group, number) => {
      group.setAttribute("aria-current", number === this.current);
      for (const button of group.querySelectorAll("[data-answer]")) {
        button.setAttribute("aria-pressed", button.dataset.answer === this.choices[number]);
      }
    });
  }
}
