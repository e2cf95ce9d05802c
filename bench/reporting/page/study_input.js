// How both blind studies read clicks and keys, so that one press has one effect.
"use strict";

// Let a double click or a held key press a button once. Only buttons with `data-repeats` are meant to be pressed in a row.
// A click gives the focus to `stage`. A button that kept it would be pressed again by Space, which is meant to pause.
function guardButtons(container, stage) {
  function guard(event) {
    const button = event.target.closest("button");
    if (!button) return;
    const isRepeated = event.detail > 1 || (event.repeat && (event.key === "Enter" || event.key === " "));
    if (isRepeated && !button.matches("[data-repeats]")) {
      event.preventDefault(); // For `mousedown`, this leaves the focus where the first click has put it.
      event.stopPropagation();
    } else if (event.type === "mousedown" && !button.form) {
      event.preventDefault();
      document.activeElement.blur(); // The stage is hidden after the last answer.
      stage.focus({ preventScroll: true });
    }
  }
  for (const type of ["mousedown", "click", "keydown"]) container.addEventListener(type, guard, { capture: true });
}

// Run the action of a key. `shortcuts` has the actions by the results of `readShortcut`. Only the arrow keys repeat.
function runShortcut(event, shortcuts) {
  const pressesControl = event.target.closest("button, a, summary") && (event.key === " " || event.key === "Enter");
  const action = shortcuts[readShortcut(event)];
  if (!action || pressesControl || hasModifier(event) || event.isComposing) return;
  event.preventDefault();
  if (!event.repeat || event.key.startsWith("Arrow")) action();
}
