// Turns API responses about the cluster into elements.
import {ROWS_SHOWN, element, facts, firstThose, note, size, someOf, state, table} from "./elements.js";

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

export const locks = (rows, members) => table(rows, "No locks are held.", {
  "Lock": (lock) => lock.name,
  "Mode": (lock) => lock.mode,
  "Holders": (lock) => someOf(lock.holders.map(({node}) => nameOf(members, node))),
  "Fence": (lock) => lock.holders.at(-1)?.fence,
  "Waiters": (lock) => someOf(lock.waiters.map(({node}) => nameOf(members, node))),
});

export function storage(fs, members) {
  if (fs.health === "unused") return [note("/data has not been used yet.")];
  const summary = facts({
    "Health": state(fs.health),
    "Replicas": `${fs.available_replicas} of ${fs.replicas}`,
    [fs.in_memory ? "Free (in memory)" : "Free"]: `${size(fs.free_bytes)} of ${size(fs.total_bytes)}`,
  });
  const stores = fs.stores.length > ROWS_SHOWN ? firstThose(fs.stores, (store) => !["up", "spare"].includes(store.state)) : fs.stores;
  return [element("dl", {}, summary), ...table(stores, "", {
    "Node": (store) => nameOf(members, store.node) + (store.disk ? ` (${store.disk})` : ""),
    "State": (store) => state(store.state),
    "Activity": (store) => store.activity,
    "Free": (store) => size(store.free_bytes),
    "Damaged": (store) => store.damaged,
    "Repaired": (store) => store.repaired,
  })];
}

export const space = (rows) => table([...rows].sort((a, b) => b.bytes - a.bytes), "/data has no files.", {
  "Owner": (row) => row.account ?? `(${row.role === "account" ? row.user : row.role})`,
  "Used": (row) => size(row.bytes),
  "Quota": (row) => row.quota_bytes === null ? "none" : size(row.quota_bytes),
  "Files": (row) => row.files,
  "File quota": (row) => row.quota_files ?? "none",
});

export function disks(rows, members) {
  const figure = (field, unit = "") => (disk) => disk[field] === null ? "–" : `${disk[field]}${unit}`;
  return table(firstThose(rows, (disk) => disk.warning), "No node reports a disk.", {
    "Node": (disk) => nameOf(members, disk.node),
    "Disk": (disk) => disk.name,
    "Serial": (disk) => disk.serial,
    "Model": (disk) => disk.model,
    "Health": (disk) => disk.health === "unknown" ? "not reported" : state(disk.warning || disk.health),
    "Temperature": figure("temperature_celsius", " °C"),
    "Wear": figure("wear_percent", "%"),
    "Media errors": figure("media_errors"),
    "Hours": figure("power_on_hours"),
  });
}
