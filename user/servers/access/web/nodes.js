// The panel of the nodes: one table, or for a large cluster a map, a search and pages.
import {button, element, firstThose, groupBy, isLarge, note, size, state, table} from "./elements.js";
import {nodeColour} from "./plots.js";

const PAGE_ROWS = 20;
const nameOf = (node) => node.name || `node ${node.node}`;
const roleOf = (node) => node.leader ? "leader" : node.voter ? "voter" : "learner";

function condition(node) {
  if (node.state !== "up") return node.state;
  if (node.log_failing) return "failed";
  return node.drained ? "drained" : "up";
}

const hasFault = (node) => !["up", "drained", "removed"].includes(condition(node));
const hasNote = (node) => node.state !== "removed" && Boolean(node.note);

function rowsOf(nodes, isAdmin, hasSwatches) {
  const whenUp = (read) => (node) => node.state === "up" ? read(node) : "–";
  const swatch = (node) => hasSwatches ? element("span", {className: "swatch", style: `background: ${nodeColour(node.node)}`}) : "";
  const action = (node) => node.drained ? button("Resume", "resume", node.node) : button("Drain", "drain", node.node);
  return table(nodes, hasSwatches ? "This node has not joined a cluster." : "No node matches.", {
    "Node": (node) => [swatch(node), nameOf(node)],
    "Address": (node) => node.address,
    "State": (node) => state(node.state),
    "Raft": roleOf,
    "Log": (node) => node.log_failing ? state("failed") : node.durable ? "disk" : "memory",
    "CPU": whenUp((node) => `${node.busy_percent}% of ${node.cpus}`),
    "Free memory": whenUp((node) => size(node.free_bytes)),
    "Processes": whenUp((node) => node.processes),
    "Note": (node) => node.note,
    "": (node) => isAdmin ? action(node) : "",
  }, nodes.length);
}

function cell(node) {
  const word = condition(node);
  return Object.assign(button("", "find", node.node, word === "up" ? "" : state(word).className), {
    title: `${nameOf(node)}: ${word === "up" ? `${node.busy_percent}% busy` : word}`,
    style: word === "up" ? `opacity: ${(25 + 0.75 * node.busy_percent) / 100}` : "",
    tabIndex: -1,
  });
}

const counts = (nodes) => element("p", {className: "ranks"}, groupBy(nodes, condition).map(([word, group]) =>
  button(`${group.length} ${word}`, "find", word, `link ${state(word).className}`)), element("span", {className: "muted"}, "A stronger blue is a busier node."));

// A number finds that node, and a condition the nodes that are in it. Other text is searched for.
function matching(nodes, search) {
  const exact = nodes.filter((node) => [String(node.node), condition(node)].includes(search));
  return exact.length ? exact : nodes.filter((node) =>
    [node.name, node.address, roleOf(node), node.note, node.version].some((text) => text?.toLowerCase().includes(search)));
}

function pager(page, count) {
  const step = (text, to) => Object.assign(button(text, "page", to), {disabled: to < 0 || to * PAGE_ROWS >= count});
  const shown = `${page * PAGE_ROWS + 1} to ${Math.min(count, (page + 1) * PAGE_ROWS)} of ${count}`;
  return count > PAGE_ROWS ? element("div", {className: "pager"}, step("Previous", page - 1), step("Next", page + 1), note(shown)) : "";
}

export function panel(nodes, isAdmin, search, wantedPage) {
  if (!isLarge(nodes)) return rowsOf(nodes, isAdmin, true);
  const found = firstThose(firstThose(matching(nodes, search.trim().toLowerCase()), hasNote), hasFault);
  const page = Math.max(0, Math.min(wantedPage, Math.ceil(found.length / PAGE_ROWS) - 1));
  return [element("div", {className: "map"}, nodes.filter((node) => node.state !== "removed").map(cell)), counts(nodes),
    ...rowsOf(found.slice(page * PAGE_ROWS, (page + 1) * PAGE_ROWS), isAdmin, false), pager(page, found.length)];
}
