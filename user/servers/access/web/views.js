// Turns API responses into elements. Strings always become text nodes, never markup.
import {nodeColour} from "./plots.js";

const ROWS_SHOWN = 50;
const LOG_CHARACTERS_SHOWN = 65536;
const TONES = {
  good: ["up", "yes", "running", "succeeded", "healthy"],
  bad: ["down", "no", "refused", "failed", "lost", "unavailable"],
};

function element(tag, properties, ...children) {
  const made = Object.assign(document.createElement(tag), properties);
  made.append(...children.flat().map((child) => child ?? ""));
  return made;
}

export const note = (text) => element("p", {className: "muted"}, text);
const state = (word) => element("span", {className: Object.keys(TONES).find((tone) => TONES[tone].includes(word)) ?? "warn"}, word);
// dashboard.js handles the click: `name` is the action and `value` its target.
const button = (text, name, value, className = "") => element("button", {type: "button", name, value, className}, text);
const facts = (pairs) => Object.entries(pairs).map(([name, value]) => element("div", {}, element("dt", {}, name), element("dd", {}, value)));

function size(bytes) {
  const unit = Math.min(4, Math.floor(Math.log2(bytes || 1) / 10));
  return `${Number((bytes / 1024 ** unit).toFixed(1))} ${["B", "KiB", "MiB", "GiB", "TiB"][unit]}`;
}

// `columns` maps each heading to a function of the row.
function table(rows, whenEmpty, columns, limit = ROWS_SHOWN) {
  if (!rows.length) return [note(whenEmpty)];
  const line = (tag, cells) => element("tr", {}, cells.map((cell) => element(tag, {}, cell)));
  const body = rows.slice(0, limit).map((row) => line("td", Object.values(columns).map((cell) => cell(row))));
  return [element("table", {}, line("th", Object.keys(columns)), body), note(rows.length > limit ? `${rows.length - limit} more` : "")];
}

export const nameOf = (nodes, number) => nodes.find((node) => node.node === number)?.name || `node ${number}`;

export function raft(status, nodes, storageHealth) {
  const up = (group) => `${group.filter((node) => node.state === "up").length} of ${group.length}`;
  return facts({
    "Quorum": state(status.quorum ? "yes" : "no"),
    "Nodes up": up(nodes.filter((node) => node.state !== "removed")),
    "Voters up": up(nodes.filter((node) => node.voter)),
    "Leader": status.raft.leader ? nameOf(nodes, status.raft.leader) : "none",
    "This node": status.raft.role,
    "Term": status.raft.term,
    "Committed": status.raft.commit_index,
    "Applied": status.raft.applied_index,
    "Storage": storageHealth === "unused" ? storageHealth : state(storageHealth),
  });
}

export function nodes(rows, isAdmin) {
  const whenUp = (read) => (node) => node.state === "up" ? read(node) : "–";
  const action = (node) => /drain/.test(node.note) ? button("Resume", "resume", node.node) : button("Drain", "drain", node.node);
  return table(rows, "This node has not joined a cluster.", {
    "Node": (node) => [element("span", {className: "swatch", style: `background: ${nodeColour(node.node)}`}), nameOf(rows, node.node)],
    "Address": (node) => node.address,
    "State": (node) => state(node.state),
    "Raft": (node) => node.leader ? "leader" : node.voter ? "voter" : "learner",
    "Log": (node) => node.log_failing ? state("failed") : node.durable ? "disk" : "memory",
    "CPU": whenUp((node) => `${node.busy_percent}% of ${node.cpus}`),
    "Free memory": whenUp((node) => size(node.free_bytes)),
    "Processes": whenUp((node) => node.processes),
    "Note": (node) => node.note,
    "": (node) => isAdmin ? action(node) : "",
  }, rows.length);
}

export function jobs(rows, members) {
  const active = (job) => ["pending", "running"].includes(job.state);
  const ended = (job) => job.succeeded + job.failed;
  return table([...rows].sort((a, b) => active(b) - active(a) || b.id - a.id), "No jobs.", {
    "Id": (job) => job.id,
    "Job": (job) => button(job.name || job.id, "show", job.id, "link"),
    "State": (job) => state(job.state),
    "Progress": (job) => job.restart === "always" ? "service" :
      [element("progress", {max: job.count || 1, value: ended(job), className: job.failed ? "bad" : ""}), `${ended(job)}/${job.count}`],
    "Running": (job) => job.running,
    "Failed": (job) => job.failed,
    "Nodes": (job) => job.nodes.map((node) => nameOf(members, node)).join(", "),
    "Submitted": (job) => new Date(job.submitted * 1000).toLocaleString(),
    "Command": (job) => element("code", {}, job.command),
    "Reason": (job) => job.reason,
    "": (job) => active(job) ? button("Stop", "stop", job.id) : "",
  });
}

export const tasks = (job) => table(job.tasks, "No task is running.", {
  "Rank": (task) => task.rank,
  "Attempt": (task) => task.attempt,
  "Node": (task) => task.node_name,
  "State": (task) => state(task.state),
  "Reason": (task) => task.why,
});

export const placement = (why) => [note(why.reason), ...table(why.nodes, "", {
  "Node": (node) => node.name,
  "Next task": (node) => node.verdict,
})];

export const log = (text) => [element("span", {}, text.slice(-LOG_CHARACTERS_SHOWN) || "No output.")];

export const locks = (rows, members) => table(rows, "No locks are held.", {
  "Lock": (lock) => lock.name,
  "Mode": (lock) => lock.mode,
  "Holders": (lock) => lock.holders.map(({node}) => nameOf(members, node)).join(", "),
  "Fence": (lock) => lock.holders.at(-1)?.fence,
  "Waiters": (lock) => lock.waiters.map(({node}) => nameOf(members, node)).join(", "),
});

export function storage(fs, members) {
  if (fs.health === "unused") return [note("/data has not been used yet.")];
  const summary = facts({
    "Health": state(fs.health),
    "Replicas": `${fs.available_replicas} of ${fs.replicas}`,
    [fs.in_memory ? "Free (in memory)" : "Free"]: `${size(fs.free_bytes)} of ${size(fs.total_bytes)}`,
  });
  return [element("dl", {}, summary), ...table(fs.stores, "", {
    "Node": (store) => nameOf(members, store.node),
    "State": (store) => state(store.state),
    "Activity": (store) => store.activity,
    "Free": (store) => size(store.free_bytes),
    "Damaged": (store) => store.damaged,
    "Repaired": (store) => store.repaired,
  })];
}
