// Polls the API and carries out the operator's actions.
import {element, isLarge, note} from "./elements.js";
import * as jobs from "./jobs.js";
import {panel} from "./nodes.js";
import {plot, plotTask} from "./plots.js";
import {beginSession, endSession, token} from "./session.js";
import * as views from "./views.js";

const POLL_MS = 2000;
// In a large cluster, the answers that have a row for each node are kept for so long.
const KEPT_MS = {nodes: 10000, capacity: 10000, disks: 60000};
const STATUS_LIMIT_MS = 10000;
const ACTION_LIMIT_MS = 70000;
const ACTIVE_JOBS = 1000;
const FINISHED_JOBS = 100;
const LOG_BYTES_SHOWN = 65536;
const $ = (selector) => document.querySelector(selector);
const filledFields = (form) => [...new FormData(form)].filter(([, value]) => value).map(([name, value]) => [name, String(value)]);
const loading = new Set();
const kept = new Map();
let isAdmin = false;
let nodePage = 0;
let selectedJob = null;
let rankIsChosen = false;
let members = [];
let clockOffset = 0;
let storageHealth = "unknown";

async function request(path, options = {}, limit = ACTION_LIMIT_MS) {
  const headers = {Authorization: `Bearer ${token}`};
  // @ts-ignore: TypeScript 4.8 does not know AbortSignal.timeout.
  const signal = AbortSignal.timeout(limit);
  const response = await fetch(`v1/${path}`, {...options, headers, signal});
  const body = await (response.headers.get("Content-Type") === "application/json" ? response.json() : response.text());
  if (response.status === 401) endSession("The token is not valid. If it came from a link, it may have expired.");
  if (!response.ok) throw new Error(body.error);
  return [body, response.headers.get("Shoal-Missing")];
}

const api = async (...call) => (await request(...call))[0];

async function keptRequest(path, limit = ACTION_LIMIT_MS) {
  if (!isLarge(members) || !(performance.now() < kept.get(path)?.until)) {
    kept.set(path, {answer: await request(path, {}, limit), until: performance.now() + KEPT_MS[path]});
  }
  return kept.get(path).answer;
}

function warn(text) {
  $("#banner").textContent = text;
  $("#banner").hidden = !text;
}

// Changes only what differs, so that focus, selection and a click in progress survive a refresh.
function update(parent, children) {
  children.forEach((given, index) => {
    const child = given instanceof Node ? given : document.createTextNode(given);
    const old = parent.childNodes[index];
    if (!old) parent.append(child);
    else if (old.cloneNode().isEqualNode(child.cloneNode())) update(old, [...child.childNodes]);
    else old.replaceWith(child);
  });
  while (parent.childNodes.length > children.length) parent.lastChild.remove();
}

// Each panel loads by itself: one that waits for a lost node does not delay the others.
async function load(selector, path, view, fetchPath = request) {
  $(selector).dataset.path = path;
  if (loading.has(selector + path)) return;
  loading.add(selector + path);
  if (!$(selector).hasChildNodes()) update($(selector), [note("Loading…")]);
  const content = await fetchPath(path).then((answer) => view(...answer)).catch((error) => [note(`Unavailable: ${error.message}`)]);
  loading.delete(selector + path);
  if ($(selector).dataset.path === path) update($(selector), content);
}

function chooseRank(rank) {
  rankIsChosen = true;
  $("#rank").value = rank;
  loadLog();
}

function showUsage(path, usage) {
  if ($("#usage").dataset.path === path) {
    $("#usage-plots").hidden = !usage.samples.length;
    if (selectedJob && usage.samples.length) plotTask(usage);
  }
  return jobs.usage(usage);
}

function loadLog() {
  const rank = $("#rank").value || 0;
  const samples = `jobs/${selectedJob}/samples?rank=${rank}`;
  if ($("#usage").dataset.path !== samples) $("#usage-plots").hidden = true;
  load("#usage", samples, (usage) => showUsage(samples, usage));
  load("#attempts", `jobs/${selectedJob}/attempts?rank=${rank}`, jobs.attempts);
  load("#log", `jobs/${selectedJob}/logs?rank=${rank}&tail_bytes=${LOG_BYTES_SHOWN}`, jobs.log);
}

// The log starts at the first failed rank.
function showJob(job) {
  if (String(job.id) === selectedJob && !rankIsChosen && job.failed_ranks.length) chooseRank(job.failed_ranks[0][0]);
  return jobs.tasks(job);
}

function showUse(rows) {
  update($("#summary"), jobs.summary(rows, members, storageHealth));
  // Asking for the capacity would start the scheduler of a cluster that has never had a job.
  if (rows.length) load("#capacity", "capacity", jobs.capacity, keptRequest);
  else update($("#capacity"), [note("No jobs.")]);
  return jobs.owners(rows);
}

// An old service must not drop out behind newer jobs, so unfinished jobs are asked for by themselves.
async function recentJobs() {
  const active = await api(`jobs?state=active&last=${ACTIVE_JOBS}`);
  const finished = await api(`jobs?state=finished&last=${FINISHED_JOBS}`);
  return [[...new Map([...active, ...finished].map((job) => [job.id, job])).values()]];
}

function loadJobs() {
  const filter = String(new URLSearchParams(filledFields($("#filter"))));
  const showList = (rows) => jobs.list(rows, Boolean(filter), Date.now() + clockOffset);
  const showBoth = (rows) => {
    update($("#owners"), showUse(rows));
    return showList(rows);
  };
  if (filter) {
    load("#owners", "recent", showUse, recentJobs);
    load("#jobs", `jobs?last=${FINISHED_JOBS}&${filter}`, showList);
  } else {
    load("#jobs", "recent", showBoth, recentJobs);
  }
  if (!selectedJob) return;
  load("#tasks", `jobs/${selectedJob}`, showJob);
  load("#placement", `jobs/${selectedJob}/why`, jobs.placement);
  loadLog();
}

function showNodes(page = nodePage) {
  nodePage = page;
  for (const part of document.querySelectorAll("#node-search, .spread")) part.toggleAttribute("hidden", !isLarge(members));
  update($("#nodes"), panel(members, isAdmin, $("#node-search").value, page));
}

function showCluster(status, nodes) {
  const name = views.nameOf(nodes, status.node);
  warn(status.quorum ? "" : `${name} has no quorum. Its view may be out of date, and it cannot make changes. ` +
    (status.waiting_for && `Waiting for: ${status.waiting_for}`));
  $("#where").textContent = `cluster ${status.cluster} · served by ${name} · ${status.token_role === "account" ? `account ${status.token_name}` : `${status.token_role} role`}`;
  clockOffset = status.time_ms - Date.now();
  members = nodes;
  update($("#raft"), views.raft(status, nodes, status.quorum ? storageHealth : "unknown"));
  isAdmin = status.token_role === "admin";
  showNodes();
  plot(status, nodes);
  loadJobs();
  load("#locks", "locks", (locks) => views.locks(locks, nodes));
  load("#disks", "disks", (disks) => views.disks(disks, nodes), keptRequest);
  load("#space", "fs/usage", views.space);
  load("#storage", "fs", (fs) => {
    storageHealth = fs.health;
    return views.storage(fs, nodes);
  });
}

async function refresh() {
  if (!token || document.hidden || loading.has("status")) return;
  loading.add("status");
  try {
    showCluster(await api("status", {}, STATUS_LIMIT_MS), (await keptRequest("nodes", STATUS_LIMIT_MS))[0]);
    $("main").classList.remove("stale");
  } catch (error) {
    if (token) warn(`This node does not answer (${error.message}). Any other node serves the same dashboard.`);
    $("main").classList.add("stale");
  }
  loading.delete("status");
}

function showSession(warning) {
  $("#sign-in").hidden = Boolean(token);
  $("main").hidden = $("#sign-out").hidden = !token;
  $("#submit").hidden = token.startsWith("link-");
  $("#needs-token").hidden = !$("#submit").hidden;
  warn(warning);
  refresh();
}

// Posts a change and reports the outcome in the paragraph `selector`.
async function post(selector, path, describe, body) {
  const report = (className, textContent) => Object.assign($(selector), {className, textContent});
  report("muted", "Working…");
  await api(path, {method: "POST", body}).then((result) => report("muted", describe(result)), (error) => report("bad", error.message));
  kept.delete("nodes");
  refresh();
}

const actions = {
  drain: (node) => confirm(`Drain node ${node}? Its services move to other nodes.`) &&
    post("#node-message", `nodes/${node}/drain`, (result) => result.message),
  resume: (node) => post("#node-message", `nodes/${node}/resume`, (result) => result.message),
  stop: (job) => confirm(`Stop job ${job}?`) && post("#job-message", `jobs/${job}/stop`, () => `Stopping job ${job}.`),
  retry: (job) => post("#job-message", `jobs/${job}/retry`, () => `Running the failed ranks of job ${job} again.`),
  release: (job) => post("#job-message", `jobs/${job}/release`, () => `Released job ${job}.`),
  rank: chooseRank,
  page: (page) => showNodes(Number(page)),
  find(text) {
    $("#node-search").value = text;
    showNodes(0);
  },
  show(job, name) {
    selectedJob = selectedJob === job ? null : job;
    $("#rank").value = 0;
    rankIsChosen = false;
    $("#job-title").textContent = `Job ${job}: ${name}`;
    for (const panel of ["#tasks", "#placement", "#attempts", "#log", "#usage"]) update($(panel), []);
    for (const card of document.querySelectorAll(".detail")) card.toggleAttribute("hidden", !selectedJob);
    $("#job-title").scrollIntoView({block: "nearest"});
    loadJobs();
  },
};

$("main").onclick = ({target}) => {
  if (target.type === "button") actions[target.name](target.value, target.textContent);
};
$("#submit").onsubmit = (event) => {
  event.preventDefault();
  const fields = Object.fromEntries(filledFields(event.target));
  post("#job-message", "jobs", (job) => `Submitted job ${job.id}.`, JSON.stringify({...fields, command: [fields.command]}));
};
$("#submit [name=image]").onfocus = () => api("images").then(
  (images) => update($("#images"), images.map(({name}) => element("option", {value: name}))), () => update($("#images"), []));
$("#rank").oninput = ({target}) => chooseRank(target.value);
$("#node-search").oninput = () => showNodes(0);
$("#filter").oninput = loadJobs;
$("#filter").onsubmit = (event) => event.preventDefault();
beginSession($("#sign-in"), $("#sign-out"), showSession);
setInterval(refresh, POLL_MS);
