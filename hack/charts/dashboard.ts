/** The source of files/dashboard.json, for Grafana. */

interface Panel {
  readonly title: string;
  readonly type: "stat" | "timeseries" | "state-timeline";
  /** The panel's width in Grafana's grid of 24 columns. */
  readonly width: number;
  readonly description: string;
  /** PromQL queries by legend text. `IN` is replaced by the matcher for the selected cluster's namespace. */
  readonly queries: Readonly<Record<string, string>>;
  /** Grafana's `fieldConfig.defaults`. */
  readonly field?: object;
}

const valueMappings = (...texts: readonly (readonly [value: number, text: string, color: string])[]) => ({
  noValue: "Unknown",
  color: { mode: "fixed", fixedColor: "text" },
  mappings: [
    { type: "value", options: Object.fromEntries(texts.map(([value, text, color]) => [value, { text, color }])) },
  ],
});
const redFromOne = {
  noValue: "Unknown",
  decimals: 0,
  thresholds: {
    mode: "absolute",
    steps: [
      { color: "green", value: null },
      { color: "red", value: 1 },
    ],
  },
};
const plain = (unit: string, noValue: string) => ({ unit, noValue, color: { mode: "fixed", fixedColor: "text" } });
const COUNT = { decimals: 0, min: 0 };
const RESTARTS = "The count restarts when another controller leads.";
/** A PromQL suffix that yields 0 instead of no data, as long as a controller is the leader. */
const OR_ZERO = "or 0 * max(quorate_ha_quorate{IN})";
const hostsIn = (state: string, value: number) =>
  `${value} * max by (node) (quorate_ha_node_state{IN,state=~"${state}"})`;
const busiest = (counter: string) =>
  `topk(10, sum by (guest) (rate(quorate_guest_${counter}_total{IN}[$__rate_interval])))`;
const mean = (histogram: string) => `sum(${histogram}_sum{IN}) / sum(${histogram}_count{IN})`;

const stat = (title: string, description: string, query: string, field: object): Panel => ({
  title,
  type: "stat",
  width: 4,
  description,
  queries: { [title]: query },
  field,
});
const graph = (title: string, width: number, description: string, queries: Panel["queries"], field: object): Panel => ({
  title,
  type: "timeseries",
  width,
  description,
  queries,
  field,
});

const ROWS: Readonly<Record<string, readonly Panel[]>> = {
  Now: [
    stat(
      "Quorum",
      "Unknown while no controller leads.",
      "max(quorate_ha_quorate{IN})",
      valueMappings([0, "Lost", "red"], [1, "Quorate", "green"]),
    ),
    stat(
      "Hosts lost",
      "Neither online nor in maintenance.",
      `count(max by (node) (quorate_ha_node_state{IN,state!~"Online|Maintenance"})) ${OR_ZERO}`,
      redFromOne,
    ),
    stat(
      "Guests down",
      "Under HA: they wait for a fence or a host, or HA gave up.",
      `sum(max by (state) (quorate_ha_guests{IN,state=~"Fence|Recovery|Error"})) ${OR_ZERO}`,
      redFromOne,
    ),
    stat(
      "Copies behind",
      "Older than their schedule allows.",
      `count(max by (replicationjob) (quorate_replication_late_seconds{IN}) > 0) ${OR_ZERO}`,
      redFromOne,
    ),
    stat(
      "Oldest copy",
      "The most that a failover can lose now.",
      "max(quorate_replication_copy_age_seconds{IN})",
      plain("s", "No copies"),
    ),
    stat(
      "Oldest backup",
      "Of the guests in a BackupPolicy.",
      "time() - min(max by (guest) (quorate_backup_last_success_timestamp_seconds{IN}))",
      plain("s", "No backups"),
    ),
  ],
  "Quorum and links": [
    {
      title: "Hosts",
      type: "state-timeline",
      width: 12,
      description: "The state of each host for HA.",
      queries: {
        "{{node}}": [
          hostsIn("Online", 1),
          hostsIn("Maintenance", 2),
          hostsIn("Unknown|Gone", 3),
          hostsIn("Fence", 4),
        ].join(" or "),
      },
      field: valueMappings(
        [1, "Online", "green"],
        [2, "Maintenance", "blue"],
        [3, "Lost", "red"],
        [4, "Fence", "orange"],
      ),
    },
    graph(
      "Unreached peers",
      12,
      "For each host and link: the other hosts that it does not reach.",
      { "{{node}}, link {{link}}": 'max by (node, link) (quorate_link_peers{IN,state="Down"})' },
      COUNT,
    ),
  ],
  Failover: [
    graph("Guests under HA", 8, "By state.", { "{{state}}": "max by (state) (quorate_ha_guests{IN})" }, COUNT),
    graph(
      "Fences and recoveries",
      8,
      RESTARTS,
      {
        "{{outcome}}": "sum by (outcome) (quorate_ha_fences_total{IN})",
        "Guests recovered": "sum(quorate_ha_recoveries_total{IN})",
      },
      COUNT,
    ),
    graph(
      "Failover time",
      8,
      "From when a host was last a member, some seconds after its fault, until its guest runs elsewhere. Of all failovers since this controller leads.",
      {
        Mean: mean("quorate_ha_recovery_seconds"),
        "90th percentile": "histogram_quantile(0.9, sum by (le) (quorate_ha_recovery_seconds_bucket{IN}))",
      },
      { unit: "s", min: 0, noValue: "No failover" },
    ),
  ],
  "Copies and backups": [
    graph(
      "Age of copies",
      8,
      "The ten oldest.",
      { "{{replicationjob}}": "topk(10, max by (replicationjob) (quorate_replication_copy_age_seconds{IN}))" },
      { unit: "s", min: 0 },
    ),
    graph(
      "Replication traffic",
      8,
      "Sent by each host in successful runs.",
      { "{{node}}": "sum by (node) (rate(quorate_replication_sent_bytes_total{IN}[$__rate_interval]))" },
      { unit: "binBps", min: 0 },
    ),
    graph(
      "Age of backups",
      8,
      "The ten oldest of the guests in a BackupPolicy.",
      { "{{guest}}": "topk(10, time() - max by (guest) (quorate_backup_last_success_timestamp_seconds{IN}))" },
      { unit: "s", min: 0, noValue: "No backups" },
    ),
  ],
  Mirrors: [
    {
      title: "Peers",
      type: "state-timeline",
      width: 8,
      description: "Whether a host has a connection with the other site.",
      queries: { "{{peer}}": "max by (peer) (quorate_peer_connected{IN})" },
      field: { ...valueMappings([0, "Not reached", "red"], [1, "Connected", "green"]), noValue: "No peers" },
    },
    graph(
      "Age of mirrors",
      8,
      "The ten oldest: what an unplanned promotion would lose.",
      { "{{guest}}, {{peer}}": "topk(10, max by (guest, peer) (quorate_mirror_data_age_seconds{IN}))" },
      { unit: "s", min: 0, noValue: "No mirrors" },
    ),
    graph(
      "Mirrors in trouble",
      8,
      "Guests whose copy is behind its schedule, and those that wait for their peer before they start.",
      {
        Behind: "sum(max by (guest) (quorate_mirror_late_seconds{IN}) > bool 0)",
        "Start held": "sum(max by (guest) (quorate_mirror_start_held{IN}))",
      },
      { ...COUNT, noValue: "No mirrors" },
    ),
  ],
  Moves: [
    graph(
      "Moves",
      12,
      RESTARTS,
      { "{{mode}}, {{outcome}}": 'sum by (mode, outcome) (quorate_ha_moves_total{IN,outcome!="Begun"})' },
      { ...COUNT, noValue: "No moves" },
    ),
    graph(
      "Downtime of live moves",
      12,
      "Since this controller leads.",
      { Mean: mean("quorate_migration_downtime_seconds") },
      { unit: "s", min: 0, noValue: "No live moves" },
    ),
  ],
  Guests: [
    graph("CPU", 12, "The ten busiest, in cores.", { "{{guest}}": busiest("cpu_seconds") }, { min: 0 }),
    graph(
      "Memory",
      12,
      "The ten largest.",
      { "{{guest}}": "topk(10, max by (guest) (quorate_guest_memory_bytes{IN}))" },
      { unit: "bytes", min: 0 },
    ),
  ],
  "Disks and networks of guests": [
    graph(
      "Disks",
      12,
      "The ten busiest. Reads from the host's page cache do not count.",
      { "{{guest}} read": busiest("disk_read_bytes"), "{{guest}} written": busiest("disk_written_bytes") },
      { unit: "binBps", min: 0 },
    ),
    graph(
      "Networks",
      12,
      "The ten busiest.",
      { "{{guest}} received": busiest("network_received_bytes"), "{{guest}} sent": busiest("network_sent_bytes") },
      { unit: "binBps", min: 0, noValue: "No cards" },
    ),
  ],
  Pools: [
    {
      title: "Storages",
      type: "state-timeline",
      width: 8,
      description: "Failed: missing, suspended or full for a minute.",
      queries: { "{{node}} {{storage}}": "min by (node, storage) (quorate_storage_available{IN})" },
      field: valueMappings([0, "Failed", "red"], [1, "Available", "green"]),
    },
    graph(
      "Free space",
      8,
      "Of each local storage.",
      { "{{node}} {{storage}}": "min by (node, storage) (quorate_storage_free_bytes{IN})" },
      { unit: "bytes", min: 0 },
    ),
    graph(
      "Recovery points",
      8,
      "Space that discarding them would free.",
      { "{{node}} {{storage}}": "max by (node, storage) (quorate_recovery_point_bytes{IN})" },
      { unit: "bytes", min: 0, noValue: "None" },
    ),
  ],
};

const DATASOURCE = { type: "prometheus", uid: "$datasource" };
const OPTIONS = {
  stat: { colorMode: "value", graphMode: "none", reduceOptions: { calcs: ["lastNotNull"] } },
  timeseries: { tooltip: { mode: "multi", sort: "desc" } },
  "state-timeline": { mergeValues: true, showValue: "auto", legend: { showLegend: false } },
};

export function dashboard(): object {
  const panels: object[] = [];
  let y = 0;
  for (const [title, row] of Object.entries(ROWS)) {
    panels.push({ id: panels.length + 1, type: "row", title, gridPos: { x: 0, y, w: 24, h: 1 } });
    const h = row[0]?.type === "stat" ? 4 : 7;
    let x = 0;
    for (const panel of row) {
      panels.push({ id: panels.length + 1, gridPos: { x, y: y + 1, w: panel.width, h }, ...panelOf(panel) });
      x += panel.width;
    }
    y += 1 + h;
  }
  // The agents export quorate_link_peers, so a cluster is listed even while no controller is the leader.
  const clusters = 'label_values({__name__=~"quorate_ha_quorate|quorate_link_peers"}, namespace)';
  const list = [
    { name: "datasource", label: "Data source", type: "datasource", query: "prometheus" },
    {
      name: "namespace",
      label: "Cluster",
      type: "query",
      datasource: DATASOURCE,
      query: clusters,
      refresh: 2,
      sort: 1,
    },
  ];
  const time = { from: "now-6h", to: "now" };
  return {
    uid: "quorate",
    title: "Quorate",
    tags: ["quorate"],
    schemaVersion: 39,
    graphTooltip: 1,
    refresh: "30s",
    time,
    templating: { list },
    panels,
  };
}

function panelOf({ title, type, description, queries, field }: Panel): object {
  const targets = Object.entries(queries).map(([legendFormat, query], index) => ({
    refId: "AB"[index],
    expr: query.replaceAll("{IN", '{namespace="$namespace"'),
    legendFormat,
    // Stats use instant queries: a range's last value would show stale data for a cluster that stopped reporting.
    instant: type === "stat",
    range: type !== "stat",
  }));
  const fieldConfig = { defaults: field, overrides: [] };
  return { title, type, description, datasource: DATASOURCE, targets, fieldConfig, options: OPTIONS[type] };
}
