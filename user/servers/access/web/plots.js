// Live plots of the samples that this page has collected since it was opened.
const SAMPLES_KEPT = 300;
const MIB = 1 << 20;
const samples = [];
const graphs = new Map();

export const nodeColour = (number) => `hsl(${(75 + number * 137) % 360}, 62%, 48%)`;

function draw(id, colors, valuesOf, top = null) {
  const options = {
    file: samples.map((sample) => [sample.time, ...valuesOf(sample)]),
    labels: ["time", ...colors.map((_, index) => `series ${index}`)],
    colors,
  };
  if (graphs.has(id)) {
    graphs.get(id).updateOptions(options);
    return;
  }
  graphs.set(id, new Dygraph(document.getElementById(id), options.file, {
    ...options,
    valueRange: [0, top],
    includeZero: true,
    legend: "never",
    showLabelsOnHighlight: false,
    interactionModel: {},
    strokeWidth: 2,
    axisLabelFontSize: 11,
    axisLineColor: "#8886",
    gridLineColor: "#888",
    axes: {x: {drawGrid: false, pixelsPerLabel: 80}, y: {axisLabelWidth: 32, pixelsPerLabel: 22}},
  }));
}

export function plot(status, nodes) {
  const previous = samples.at(-1);
  const time = new Date();
  const commit = status.raft.commit_index;
  const rate = previous ? Math.max(0, commit - previous.commit) * 1000 / (time.getTime() - previous.time.getTime()) : null;
  const up = new Map(nodes.filter((node) => node.state === "up").map((node) => [node.node, node]));
  samples.push({time, commit, rate, up});
  if (samples.length > SAMPLES_KEPT) samples.shift();

  const colours = nodes.map((node) => nodeColour(node.node));
  const perNode = (read) => (sample) => nodes.map(({node}) => sample.up.has(node) ? read(sample.up.get(node)) : null);
  if (nodes.length) {
    draw("plot-cpu", colours, perNode((node) => node.busy_percent), 105);
    draw("plot-memory", colours, perNode((node) => node.free_bytes / MIB));
  }
  draw("plot-commits", ["#7a8aa0"], (sample) => [sample.rate]);
}
