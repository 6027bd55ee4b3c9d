// The parts of self-contained HTML pages without scripts.

import type { Column } from '@tsq/daemon/command'

import type { Durations } from '../measure/durations.ts'
import { counted, duration } from './units.ts'

/** A table omits further rows. */
export const MAX_ROWS = 50
export const CHART_WIDTH = 512
const CHART_HEIGHT = 90

const STYLE = `
:root { color-scheme: light dark; --ink: light-dark(#1f2328, #e6edf3); --dim: light-dark(#656d76, #8d96a0);
  --bar: light-dark(#2f6feb, #4493f8); --bad: light-dark(#cf222e, #f85149); --line: light-dark(#d0d7de, #30363d) }
body { font: 14px/1.5 system-ui, sans-serif; color: var(--ink); margin: 2rem auto; max-width: 75rem; padding: 0 1rem }
table { border-collapse: collapse; margin: 1rem 0; display: block; overflow-x: auto }
th, td { padding: .2rem .7rem; text-align: right; border-bottom: 1px solid var(--line); white-space: nowrap }
th { color: var(--dim); font-weight: normal } .text { text-align: left }
figure { display: inline-block; margin: 0 2rem 1rem 0 } figcaption { color: var(--dim) }
svg { overflow: visible } rect { fill: var(--bar) } .bad { fill: var(--bad) } text { fill: var(--dim); font-size: 11px }
.finding { border-left: 3px solid var(--bar); padding-left: 1rem } .wrong { color: var(--bad) }`

/** @param title and `parts` are HTML */
export function page(title: string, parts: readonly string[]): string {
  return `<!doctype html><html lang="en"><meta charset="utf-8"><meta name="viewport" content="width=device-width">
<title>${title}</title><style>${STYLE}</style>\n${parts.join('\n')}\n</html>`
}

export function escaped(text: string): string {
  return text.replace(/[&<>"']/g, (char) => `&#${char.charCodeAt(0)};`)
}

export function table<Row>(columns: readonly Column<Row>[], rows: readonly Row[]): string {
  if (rows.length === 0) return ''
  const cell = (tag: string, text: string, column: Column<Row>): string =>
    `<${tag}${column.isText === true ? ' class="text"' : ''}>${escaped(text)}</${tag}>`
  const header = columns.map((column) => cell('th', column.name, column)).join('')
  const lines = rows
    .slice(0, MAX_ROWS)
    .map(
      (row) => `<tr>${columns.map((column) => cell('td', column.of(row), column)).join('')}</tr>`,
    )
  return `<table><tr>${header}</tr>${lines.join('')}</table>`
}

function logScale(us: number): number {
  return Math.log2(Math.max(us, 1))
}

/** A histogram with a logarithmic time axis. @param beside another histogram that the axis covers too */
export function chart(
  title: string,
  histogram: Durations,
  what = 'message',
  beside?: Durations,
): string {
  const cells = histogram.cells().map(([ns, count]) => [ns / 1_000, count] as const)
  if (cells.length === 0) return ''
  const times = [...histogram.cells(), ...(beside?.cells() ?? [])].map(([ns]) =>
    logScale(ns / 1_000),
  )
  const [from, to] = [Math.floor(Math.min(...times) - 1), Math.ceil(Math.max(...times))]
  const scale = CHART_WIDTH / Math.max(to - from, 1)
  const max = Math.max(...cells.map(([, count]) => count))
  const bars = cells.map(([us, count]) => {
    const height = Math.max(1, (count / max) * CHART_HEIGHT)
    const x = Math.max(0, (logScale(us) - from) * scale - scale / 64)
    const hint = `<title>up to ${duration(us)}: ${counted(count, what)}</title>`
    return bar(x, CHART_HEIGHT - height, Math.max(scale / 64, 1), height, '', hint)
  })
  const every = Math.max(1, Math.ceil((to - from) / 8))
  const marks: string[] = []
  for (let power = Math.max(from, 0); power < to; power += every) {
    const x = ((power - from) * scale).toFixed(1)
    marks.push(`<text x="${x}" y="${CHART_HEIGHT + 14}">${duration(2 ** power)}</text>`)
  }
  return `<figure>${svg(CHART_HEIGHT + 18, [...bars, ...marks])}<figcaption>${escaped(title)}</figcaption></figure>`
}

export function bar(
  x: number,
  y: number,
  width: number,
  height: number,
  kind = '',
  hint = '',
): string {
  const box = [x, y, width, height].map((value) => value.toFixed(1))
  const name = kind === '' ? '' : ` class="${kind}"`
  return `<rect${name} x="${box[0]}" y="${box[1]}" width="${box[2]}" height="${box[3]}">${hint}</rect>`
}

export function svg(height: number, parts: readonly string[]): string {
  return `<svg width="${CHART_WIDTH}" height="${height}" viewBox="0 0 ${CHART_WIDTH} ${height}">${parts.join('')}</svg>`
}
