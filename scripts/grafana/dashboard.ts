// Lays out the panels of `panels.ts` as a Grafana dashboard.

import { type Panel, type Row, ROWS } from './panels.ts'

const DATASOURCE = { type: 'prometheus', uid: '${datasource}' }
const GRID_COLUMNS = 24
/** The width and height of a panel, in cells of Grafana's grid. */
const SIZES = { stat: { w: 3, h: 4 }, timeseries: { w: 8, h: 8 } }
const LINE_STYLE = { fillOpacity: 8, lineWidth: 1, showPoints: 'never' }
const GRAPH_OPTIONS = {
  legend: { displayMode: 'table', placement: 'bottom', calcs: ['lastNotNull', 'max'] },
  tooltip: { mode: 'multi', sort: 'desc' },
}

/** The dashboard, in the JSON model that Grafana imports. */
export function grafanaDashboard(): object {
  return {
    title: 'tsq nsqd',
    uid: 'tsq-nsqd',
    description: "What GET /metrics of tsq's nsqd tells.",
    tags: ['nsq', 'tsq'],
    schemaVersion: 39,
    version: 1,
    editable: true,
    refresh: '30s',
    time: { from: 'now-1h', to: 'now' },
    timezone: 'browser',
    templating: {
      list: [
        {
          name: 'datasource',
          label: 'Data source',
          type: 'datasource',
          query: 'prometheus',
          current: {},
        },
        labelVariable('job', 'Job', 'nsqd_info'),
        labelVariable('instance', 'Node', 'nsqd_info{job=~"$job"}'),
        labelVariable('topic', 'Topic', 'nsqd_topic_depth{instance=~"$instance"}'),
        labelVariable(
          'channel',
          'Channel',
          'nsqd_channel_depth{instance=~"$instance",topic=~"$topic"}',
        ),
      ],
    },
    annotations: { list: [] },
    panels: layOut(ROWS),
  }
}

/** A drop-down list of the values that the label `name` has in `series`. */
function labelVariable(name: string, label: string, series: string): object {
  return {
    name,
    label,
    type: 'query',
    datasource: DATASOURCE,
    query: { query: `label_values(${series}, ${name})`, refId: name },
    refresh: 2,
    sort: 1,
    multi: true,
    includeAll: true,
    allValue: '.*',
    current: { text: 'All', value: '$__all' },
  }
}

/** Returns each row's heading followed by its panels, all with their positions in the grid. */
function layOut(rows: readonly Row[]): object[] {
  const ids = rows.flatMap((row) => [row, ...row.panels]).map(({ id }) => id)
  const repeated = ids.find((id, at) => ids.indexOf(id) !== at)
  if (repeated !== undefined) throw new Error(`two panels of the dashboard have the id ${repeated}`)
  const all: object[] = []
  let top = 0
  for (const { id, title, type, panels } of rows) {
    const gridPos = { h: 1, w: GRID_COLUMNS, x: 0, y: top }
    all.push({ id, type: 'row', title, collapsed: false, gridPos, panels: [] })
    top += gridPos.h
    const { w, h } = SIZES[type]
    const perLine = GRID_COLUMNS / w
    for (const [at, panel] of panels.entries()) {
      const y = top + Math.floor(at / perLine) * h
      all.push(panelModel(panel, type, { h, w, x: (at % perLine) * w, y }))
    }
    top += Math.ceil(panels.length / perLine) * h
  }
  return all
}

function panelModel(panel: Panel, type: Row['type'], gridPos: object): object {
  const { id, title, description, unit, isSigned, series } = panel
  const isGraph = type === 'timeseries'
  return {
    id,
    type,
    title,
    datasource: DATASOURCE,
    gridPos,
    fieldConfig: {
      defaults: {
        unit,
        min: isSigned === true ? undefined : 0,
        custom: isGraph ? LINE_STYLE : undefined,
      },
      overrides: [],
    },
    targets: Object.entries(series).map(([legendFormat, expr], at) => ({
      refId: String.fromCodePoint('A'.codePointAt(0)! + at),
      datasource: DATASOURCE,
      expr,
      legendFormat,
    })),
    description,
    options: isGraph ? GRAPH_OPTIONS : undefined,
  }
}
