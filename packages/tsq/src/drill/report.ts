import { StatusLine } from '@tsq/daemon'
import { alignColumns } from '@tsq/daemon/command'

import type { Anomalies } from './anomalies.ts'
import type { Counts, Tally } from './tally.ts'

const MAX_NAMED = 10

/** The output of a drill: a line for each event, and below them a status line. */
export class Report {
  readonly #startedMs = performance.now()
  readonly #line = new StatusLine(process.stdout)

  /** Prints a permanent line. */
  log(text: string): void {
    this.#line.clear()
    process.stdout.write(`${this.#clock} ${text}\n`)
  }

  /** Updates the status line. Only a terminal shows it. */
  show(text: string): void {
    this.#line.show(`${this.#clock} ${text}`)
  }

  clear(): void {
    this.#line.clear()
  }

  get #clock(): string {
    const seconds = (performance.now() - this.#startedMs) / 1_000
    return `${seconds.toFixed(1).padStart(6)} s `
  }
}

const HEADINGS = ['acknowledged', 'delivered', 'duplicates', 'missing']

/**
 * The result as a table, and a sentence that says what it means.
 *
 * @param names of the nodes, by their index in the tally.
 * @param victim the node that was destroyed.
 */
export function verdict(tally: Tally, names: readonly string[], victim: string): string {
  const nodes = names.map((name, node) => ({ name, sum: tally.sum(node) }))
  const all = tally.sum()
  const rows = [
    ['', ...HEADINGS],
    ...nodes.filter(({ sum }) => sum.acked > 0).map(({ name, sum }) => [name, ...cells(sum)]),
    ['all', ...cells(all)],
  ]
  const table = alignColumns(rows, (column) => column > 0).map((line) => `  ${line}`)
  return ['', ...table, '', ...conclusion(tally, all, victim), ''].join('\n')
}

function cells({ acked, delivered, repeated, missing }: Counts): string[] {
  return [acked, delivered, repeated, missing].map(grouped)
}

function conclusion(tally: Tally, { missing, repeated }: Counts, victim: string): string[] {
  if (missing > 0) {
    const named = tally.missing().slice(0, MAX_NAMED).join(', ')
    return [`MESSAGES WERE LOST. Their numbers: ${named}${missing > MAX_NAMED ? ', …' : ''}`]
  }
  const twice = `The duplicates were in progress or just finished on ${victim} when it was killed.`
  return [
    `missing 0: every acknowledged message was delivered, although ${victim} was lost with its disk.`,
    ...(repeated > 0 ? [twice] : []),
  ]
}

/** The lines that follow the verdict. */
export function anomalyLines({ storedTwice, outOfOrder }: Anomalies): string {
  const lines = [
    `stored twice ${grouped(storedTwice)}: messages that arrived under two message ids, after a retried publish.`,
    `out of order ${grouped(outOfOrder)}: messages that first arrived before an earlier one of their key.`,
  ]
  if (storedTwice + outOfOrder > 0)
    lines.push('THE TOPIC BROKE ITS GUARANTEES: both counts must be 0.')
  return `${lines.join('\n')}\n`
}

/** `100,000` */
export function grouped(count: number): string {
  return count.toLocaleString('en-US')
}
