// Turns API responses about jobs into elements.
import {button, duration, element, facts, groupBy, isLarge, note, size, someOf, state, sum, table} from "./elements.js";

const ROWS_SHOWN = 200;
const RANKS_SHOWN = 100;
const ATTEMPTS_SHOWN = 5;
const FAILURES_SHOWN = 3;

export const isActive = (job) => ["pending", "running", "stopping"].includes(job.state);
const unlessZero = (value, format) => value ? format(value) : "–";
const meter = (value, max, text, className = "") => [element("progress", {value, max: max || 1, className}), text];

// `now` is the cluster's clock in ms, which may differ from the browser's.
const runTime = (job, now) => job.started ? duration((job.finished * 1000 || now) - job.started * 1000) : "–";

function progress(job) {
  const ended = job.succeeded + job.failed;
  if (job.restart === "always") return `service, ${job.running} of ${job.count} up`;
  return meter(ended, job.count, `${ended}/${job.count}`, job.failed ? "bad" : "");
}

const jobState = (job) => job.checkpoints_overdue ?
  [state(job.state), " ", element("span", {className: "bad", title: job.reason}, "checkpoint overdue")] : state(job.state);

function commandAndWait(job, now) {
  const command = element("code", {className: "clipped", title: job.command}, job.command);
  if (!job.waits_for) return command;
  const start = job.expected_start * 1000;
  const when = element("span", {className: "clipped muted", title: new Date(start).toLocaleString()},
    `expected to start in ${duration(Math.max(start - now, 0))}`);
  return [command, element("span", {className: "clipped muted", title: job.reason}, job.reason), start ? when : ""];
}

function action(job) {
  if (!isActive(job)) return job.failed ? button("Retry", "retry", job.id) : "";
  return [job.waits_for?.startsWith("held") ? button("Release", "release", job.id) : "", button("Stop", "stop", job.id)];
}

export function summary(rows, nodes, storageHealth) {
  const up = nodes.filter((node) => node.state === "up");
  const cpus = sum(up, (node) => node.cpus);
  const inState = (word) => rows.filter((job) => job.state === word).length;
  return facts({
    "Running jobs": inState("running"),
    "Pending jobs": inState("pending"),
    "Running tasks": sum(rows, (job) => job.running),
    "Pending tasks": sum(rows.filter(isActive), (job) => job.pending),
    "Recently failed jobs": element("span", {className: inState("failed") ? "bad" : ""}, inState("failed")),
    "CPU use": `${Math.round(sum(up, (node) => node.busy_percent * node.cpus) / (cpus || 1))}% of ${cpus}`,
    "Nodes up": `${up.length} of ${nodes.filter((node) => node.state !== "removed").length}`,
    "Storage": storageHealth === "unused" ? storageHealth : state(storageHealth),
  });
}

export function list(rows, isFiltered, now) {
  return table([...rows].sort((a, b) => Number(isActive(b)) - Number(isActive(a)) || b.id - a.id), isFiltered ? "No job matches." : "No jobs.", {
    "Id": (job) => job.id,
    "Job": (job) => button(job.name || job.id, "show", job.id, "link"),
    "State": jobState,
    "Owner": (job) => job.owner,
    "Progress": progress,
    "Running": (job) => job.running,
    "Failed": (job) => element("span", {className: job.failed ? "bad" : ""}, job.failed),
    "Submitted": (job) => element("span", {title: new Date(job.submitted * 1000).toLocaleString()},
      `${duration(now - job.submitted * 1000)} ago`),
    "Duration": (job) => runTime(job, now),
    "CPU time": (job) => unlessZero(job.cpu_ms, duration),
    "Peak memory": (job) => unlessZero(job.peak_bytes, size),
    "Command": (job) => commandAndWait(job, now),
    "": action,
  }, ROWS_SHOWN);
}

export function owners(rows) {
  const groups = [...new Set(rows.map((job) => job.owner))].sort().map((name) => ({name, jobs: rows.filter((job) => job.owner === name)}));
  const running = (jobs) => sum(jobs, (job) => job.running);
  return table(groups, "No jobs.", {
    "Owner": ({name}) => name,
    "Running tasks": ({jobs}) => meter(running(jobs), running(rows), running(jobs)),
    "Pending tasks": ({jobs}) => sum(jobs.filter(isActive), (job) => job.pending),
    "Recent jobs": ({jobs}) => jobs.length,
    "Their CPU time": ({jobs}) => unlessZero(sum(jobs, (job) => job.cpu_ms), duration),
  });
}

// In a large cluster, the nodes of one size share a row.
function bySize(rows) {
  const fields = ["tasks", "millicores", "millicores_reserved", "memory_bytes", "memory_reserved"];
  return groupBy(rows, (node) => `${node.millicores / 1000} CPUs, ${Math.round(node.memory_bytes / 2 ** 30)} GiB`).map(([kind, group]) =>
    ({name: `${group.length} × ${kind}`, ...Object.fromEntries(fields.map((field) => [field, sum(group, (node) => node[field])]))}));
}

export const capacity = (rows) => table(isLarge(rows) ? bySize(rows) : rows, "No node has registered.", {
  "Node": (node) => node.name,
  "Tasks": (node) => node.tasks,
  "CPUs": (node) => meter(node.millicores_reserved, node.millicores, `${node.millicores_reserved / 1000} of ${node.millicores / 1000}`),
  "Memory": (node) => meter(node.memory_reserved, node.memory_bytes, `${size(node.memory_reserved)} of ${size(node.memory_bytes)}`),
}, rows.length);

// `runs` are pairs of a first and a last rank.
function failedRanks(runs, count) {
  const ranks = runs.slice(0, RANKS_SHOWN).flatMap(([first, last]) =>
    Array.from({length: Math.min(last - first + 1, RANKS_SHOWN)}, (_, index) => first + index)).slice(0, RANKS_SHOWN);
  const links = ranks.map((rank) => button(rank, "rank", rank, "link"));
  return element("p", {className: "ranks"}, count ? ["Failed ranks:", ...links, count > ranks.length ? `and ${count - ranks.length} more` : ""] : []);
}

export function tasks(job) {
  const rows = [...job.tasks].sort((a, b) => Number(a.state === "succeeded") - Number(b.state === "succeeded") || a.rank - b.rank);
  return [element("p", {}, element("code", {}, job.command)), note(job.reason), failedRanks(job.failed_ranks, job.failed),
    element("div", {className: "scrolls"}, table(rows, "No task is running.", {
      "Rank": (task) => button(task.rank, "rank", task.rank, "link"),
      "Attempt": (task) => task.attempt,
      "Node": (task) => task.node_name,
      "State": (task) => state(task.state),
      "Detail": (task) => task.why,
    })), job.moves?.length ? element("div", {className: "scrolls"}, table(job.moves, "", {
      "Rank": (row) => row.rank,
      "Moves": (row) => row.moves,
      "Checkpoints": (row) => row.checkpoints,
      "Saved": (row) => unlessZero(row.saved, (seconds) => new Date(seconds * 1000).toLocaleString()),
      "Obstacle": (row) => row.obstacle ?? "–",
    })) : ""];
}

const newestFirst = (a, b) => b.attempt - a.attempt || b.ended_ms - a.ended_ms;

export const attempts = (rows) => table([...rows].sort(newestFirst), "", {
  "Attempt": (attempt) => attempt.attempt,
  "Node": (attempt) => attempt.node_name,
  "Duration": (attempt) => attempt.started_ms && attempt.ended_ms ? duration(attempt.ended_ms - attempt.started_ms) : "–",
  "CPU time": (attempt) => unlessZero(attempt.cpu_ms, duration),
  "Peak memory": (attempt) => unlessZero(attempt.peak_bytes, size),
  "End": (attempt) => attempt.why,
}, ATTEMPTS_SHOWN);

function verdicts(why) {
  if (!why.pending) return [];
  const groups = isLarge(why.nodes) ? groupBy(why.nodes, (node) => node.verdict) : why.nodes.map((node) => [node.verdict, [node]]);
  return table(groups, "", {
    "Node": ([, nodes]) => someOf(nodes.map((node) => node.name), 3),
    "Next task": ([verdict]) => verdict,
  });
}

const failure = ({rank, node_name, why}) => element("p", {className: "bad"}, `Rank ${rank} failed${node_name && ` on ${node_name}`}: ${why}`);

const lastCheckpoint = ({saved, obstacle}) => [
  saved ? note(`Last checkpoint: ${new Date(saved * 1000).toLocaleString()}`) : "",
  obstacle ? element("p", {className: "bad"}, `The next checkpoint is prevented by ${obstacle}`) : "",
];

export const placement = (why) => [...lastCheckpoint(why), ...why.failures.slice(0, FAILURES_SHOWN).map(failure), ...verdicts(why)];

export function usage({rank, node_name, millicores, memory_bytes, samples}) {
  if (!samples.length) return [note(`Rank ${rank} has no samples. They are kept for tasks that run for at least 10 s.`)];
  const requests = [millicores && `${millicores / 1000} CPU`, memory_bytes && size(memory_bytes)].filter(Boolean).join(" and ");
  return [note(`Rank ${rank} on ${node_name}. ${requests ? `It has asked for ${requests} (dashed).` : "It has no limits."}`)];
}

export const log = (text, missing) => [
  element("span", {className: "bad"}, missing ? `Some output is missing: ${missing}\n` : ""),
  element("span", {}, text || "No output."),
];
