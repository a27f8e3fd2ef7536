// The parts of all views. Strings always become text nodes, never markup.
export const ROWS_SHOWN = 50;
const SMALL_CLUSTER = 64;
const TONES = {
  good: ["up", "yes", "running", "succeeded", "healthy", "ok"],
  bad: ["down", "no", "refused", "failed", "lost", "unavailable"],
};

export function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children.flat().map((child) => child ?? ""));
  return made;
}

export const note = (text) => element("p", {className: "muted"}, text);
export const state = (word) => element("span", {className: Object.keys(TONES).find((tone) => TONES[tone].includes(word)) ?? "warn"}, word);
// dashboard.js handles the click: `name` is the action and `value` its target.
export const button = (text, name, value, className = "") => element("button", {type: "button", name, value, className}, text);
export const facts = (pairs) => Object.entries(pairs).map(([name, value]) => element("div", {}, element("dt", {}, name), element("dd", {}, value)));

// The nodes of a large cluster are grouped and paged.
export const isLarge = (nodes) => nodes.length > SMALL_CLUSTER;
export const sum = (rows, read) => rows.reduce((total, row) => total + read(row), 0);
// The rows that pass `test` come first, because a table shows only its first rows.
export const firstThose = (rows, test) => [...rows.filter(test), ...rows.filter((row) => !test(row))];

export function groupBy(rows, keyOf) {
  const groups = new Map();
  for (const row of rows) {
    if (!groups.has(keyOf(row))) groups.set(keyOf(row), []);
    groups.get(keyOf(row)).push(row);
  }
  return [...groups];
}

export const someOf = (words, limit = 8) => words.slice(0, limit).join(", ") + (words.length > limit ? ` and ${words.length - limit} more` : "");

export function size(bytes) {
  const unit = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${Number((bytes / 1024 ** unit).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][unit]}`;
}

export function duration(ms) {
  const seconds = Math.floor(Math.max(0, ms) / 1000);
  const pair = (large, unit, small, part) => `${Math.floor(seconds / large)} ${unit} ${Math.floor(seconds % large / small)} ${part}`;
  if (seconds < 10) return `${(Math.max(0, ms) / 1000).toFixed(1)} s`;
  if (seconds < 60) return `${seconds} s`;
  return seconds < 3600 ? pair(60, "min", 1, "s") : seconds < 86400 ? pair(3600, "h", 60, "min") : pair(86400, "d", 3600, "h");
}

// `columns` maps each heading to a function of the row.
export function table(rows, whenEmpty, columns, limit = ROWS_SHOWN) {
  if (!rows.length) return [note(whenEmpty)];
  const line = (tag, cells) => element("tr", {}, cells.map((cell) => element(tag, {}, cell)));
  const body = rows.slice(0, limit).map((row) => line("td", Object.values(columns).map((cell) => cell(row))));
  return [element("table", {}, line("th", Object.keys(columns)), body), note(rows.length > limit ? `${rows.length - limit} more` : "")];
}
