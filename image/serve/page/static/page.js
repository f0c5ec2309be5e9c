"use strict";
// Whenever the server says that something changed, the page fetches that, and shows it in place.

// So many rows are read and changed before the browser has its turn again.
const AT_ONCE = 10;
// Where a row begins.
const ROW = '<tr id="machine-';

let wanted = false;
let loading = false;

async function load() {
  wanted = true;
  if (loading) {
    return;
  }
  loading = true;
  try {
    while (wanted) {
      wanted = false;
      await loadChanges();
    }
  } finally {
    loading = false;
  }
}

async function loadChanges() {
  let rows = document.querySelector("tbody[data-now]");
  const address = new URL(location.href);
  if (rows) {
    address.searchParams.set("since", rows.dataset.now);
  }
  const response = await fetch(address);
  if (response.redirected) {
    location.reload();
    return;
  }
  if (!response.ok) {
    return;
  }
  const [frame, ...parts] = (await response.text()).split(ROW);
  const fresh = new DOMParser().parseFromString(frame, "text/html");
  const changed = fresh.querySelector("tbody[data-now]");
  if (rows && changed) {
    morph(document.querySelector(".counts"), fresh.querySelector(".counts"));
  } else {
    morph(document.querySelector("main"), fresh.querySelector("main"));
    rows = document.querySelector("tbody[data-now]");
  }
  if (!rows) {
    return;
  }
  const isComplete = Number(address.searchParams.get("since")) === 0;
  const sent = await change(rows, parts);
  if (isComplete) {
    [...rows.children].filter((row) => !sent.has(row.id)).forEach((row) => row.remove());
    // Until now, the page lacked rows that "all" would mean.
    document.getElementById("all").disabled = false;
  } else if (rows.childElementCount !== Number(changed.dataset.count)) {
    // Records were forgotten or merged. The complete list tells which rows remain.
    changed.dataset.now = "0";
    wanted = true;
  }
  rows.dataset.now = changed.dataset.now;
  showSelection();
}

// Returns the IDs of the rows that were sent.
async function change(rows, parts) {
  const sent = new Set();
  while (parts.length) {
    const some = document.createElement("template");
    some.innerHTML = ROW + parts.splice(0, AT_ONCE).join(ROW);
    for (const row of [...some.content.children]) {
      sent.add(row.id);
      changeRow(rows, row);
    }
    await new Promise((resolve) => setTimeout(resolve));
  }
  return sent;
}

function changeRow(rows, row) {
  const old = document.getElementById(row.id);
  if (row.hidden) {
    old?.remove();
    return;
  }
  const moves = old?.dataset.place !== row.dataset.place;
  const mine = old ?? document.importNode(row, true);
  if (old) {
    morph(old, row);
  }
  if (moves) {
    mine.remove();
    rows.insertBefore(mine, rows.children[placeOf(mine, rows.children)] ?? null);
  }
}

// The number of the first row that comes after this one.
function placeOf(row, rows) {
  let [low, high] = [0, rows.length];
  while (low < high) {
    const middle = (low + high) >> 1;
    if (rows[middle].dataset.place < row.dataset.place) {
      low = middle + 1;
    } else {
      high = middle;
    }
  }
  return low;
}

// Changes only what is different, so that a button that is about to be pressed stays in its place.
function morph(old, fresh) {
  if (old.isEqualNode(fresh)) {
    return;
  }
  // A new checkbox would lose its tick.
  if (alike(old, fresh) || (old.type === "checkbox" && fresh.type === "checkbox")) {
    for (const { name, value } of fresh.attributes) {
      old.setAttribute(name, value);
    }
    [...old.children].forEach((child, number) => morph(child, fresh.children[number]));
  } else {
    old.replaceWith(document.importNode(fresh, true));
  }
}

// The same elements in the same order, with all words inside of them.
function alike(old, fresh) {
  const words = [...fresh.childNodes].some((node) => node.nodeType === 3 && node.data.trim());
  const names = (element) => [...element.children].map((child) => child.tagName).join();
  return (
    fresh.childElementCount > 0 &&
    !words &&
    old.tagName === fresh.tagName &&
    names(old) === names(fresh)
  );
}

document.addEventListener("change", (event) => {
  if (event.target.id === "all") {
    document.querySelectorAll("tbody input[type=checkbox]").forEach((box) => {
      box.checked = event.target.checked;
    });
  }
  showSelection();
});

// "Select all" follows the rows. Only a user changes their ticks.
function showSelection() {
  const all = document.getElementById("all");
  if (all) {
    const ticked = document.querySelector("tbody input:checked") !== null;
    all.indeterminate = ticked && document.querySelector("tbody input:not(:checked)") !== null;
    all.checked = ticked && !all.indeterminate;
  }
}

// A browser tries again when a connection breaks, but not after an error as answer, which a server
// that is being restarted, or one that wants a new login, may give.
function listen() {
  const source = new EventSource("/live");
  source.onmessage = load;
  source.onerror = () => {
    if (source.readyState === EventSource.CLOSED) {
      setTimeout(() => {
        listen();
        load();
      }, 3000);
    }
  };
}

listen();
