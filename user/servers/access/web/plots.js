// Live plots of the samples that this page has collected since it was opened, and plots of a task's use.
import {duration, isLarge, size, sum} from "./elements.js";

const SAMPLES_KEPT = 300;
const MIB = 1 << 20;
const SPREAD_COLOURS = ["#9bb8d9", "#2f7fd8", "#9bb8d9"];
const NO_SPREAD = [null, null, null];
const samples = [];
const graphs = new Map();

export const nodeColour = (number) => `hsl(${(75 + number * 137) % 360}, 62%, 48%)`;

function show(id, options) {
  if (graphs.has(id)) {
    graphs.get(id).updateOptions(options);
    graphs.get(id).resize();
    return;
  }
  graphs.set(id, new Dygraph(document.getElementById(id), options.file, {
    includeZero: true,
    legend: "never",
    showLabelsOnHighlight: false,
    interactionModel: {},
    strokeWidth: 2,
    axisLabelFontSize: 11,
    axisLineColor: "#8886",
    gridLineColor: "#888",
    axes: {x: {drawGrid: false, pixelsPerLabel: 80}, y: {axisLabelWidth: 44, pixelsPerLabel: 22}},
    ...options,
  }));
}

function draw(id, colors, valuesOf, top = null) {
  show(id, {
    file: samples.map((sample) => [sample.time, ...valuesOf(sample)]),
    labels: ["time", ...colors.map((_, index) => `series ${index}`)],
    colors,
    valueRange: [0, top],
  });
}

// A sample holds for the interval that ends at its time.
function drawUse(id, usage, field, yAxis) {
  const file = [0, ...usage.samples.map((sample) => sample.elapsed_ms)].map((start, index) =>
    [start, (usage.samples[index] ?? usage.samples.at(-1))[field], usage[field] || null]);
  show(id, {
    file,
    labels: ["time", "used", "requested"],
    colors: ["#2f7fd8", "#d9534f"],
    stepPlot: true,
    series: {used: {fillGraph: true}, requested: {strokePattern: [6, 4]}},
    valueRange: [0, 1.15 * Math.max(10, usage[field], ...file.map((row) => row[1]))],
    axes: {
      x: {drawGrid: false, pixelsPerLabel: 90, axisLabelWidth: 80, axisLabelFormatter: duration},
      y: {axisLabelWidth: 56, pixelsPerLabel: 22, ...yAxis},
    },
  });
}

export function plotTask(usage) {
  drawUse("plot-task-cpu", usage, "millicores", {axisLabelFormatter: (millicores) => String(millicores / 1000)});
  drawUse("plot-task-memory", usage, "memory_bytes", {axisLabelFormatter: size, labelsKMG2: true});
}

// One line for each of many nodes would be unreadable, and their samples would fill the browser's memory.
function spread(values) {
  return values.length ? [Math.min(...values), sum(values, (value) => value) / values.length, Math.max(...values)] : NO_SPREAD;
}

export function plot(status, nodes) {
  const previous = samples.at(-1);
  const time = new Date();
  const commit = status.raft.commit_index;
  const rate = previous ? Math.max(0, commit - previous.commit) * 1000 / (time.getTime() - previous.time.getTime()) : null;
  const up = nodes.filter((node) => node.state === "up");
  samples.push({time, commit, rate, up: new Map(isLarge(nodes) ? [] : up.map((node) => [node.node, node])),
    cpu: spread(up.map((node) => node.busy_percent)), memory: spread(up.map((node) => node.free_bytes / MIB))});
  if (samples.length > SAMPLES_KEPT) samples.shift();

  const colours = nodes.map((node) => nodeColour(node.node));
  const perNode = (read) => (sample) => nodes.map(({node}) => sample.up.has(node) ? read(sample.up.get(node)) : null);
  if (isLarge(nodes)) {
    draw("plot-cpu", SPREAD_COLOURS, (sample) => sample.cpu, 105);
    draw("plot-memory", SPREAD_COLOURS, (sample) => sample.memory);
  } else if (nodes.length) {
    draw("plot-cpu", colours, perNode((node) => node.busy_percent), 105);
    draw("plot-memory", colours, perNode((node) => node.free_bytes / MIB));
  }
  draw("plot-commits", ["#7a8aa0"], (sample) => [sample.rate]);
}
