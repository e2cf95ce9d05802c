// The browser's storage for the answers of the blind studies. Browsers may deny it, as some do to pages opened from disk.
"use strict";
const unstoredValues = new Map();

function readStorage(storage, key) {
  try {
    return unstoredValues.get(key) ?? JSON.parse(window[storage].getItem(key));
  } catch {
    return null;
  }
}

function writeStorage(storage, key, value) {
  try {
    window[storage].setItem(key, JSON.stringify(value));
  } catch {
    unstoredValues.set(key, value);
  }
}

// Return the rest of each key of `localStorage` that starts with a prefix.
function listStorageKeys(prefix) {
  let keys = [...unstoredValues.keys()];
  try {
    keys = [...new Set([...keys, ...Object.keys(localStorage)])];
  } catch {
    // The storage is denied, so it has no keys.
  }
  return keys.filter((key) => key.startsWith(prefix)).map((key) => key.slice(prefix.length)).sort();
}

const describeStorageProblem = () =>
  unstoredValues.size ? "This browser cannot store your answers. Export them before you leave." : "";
