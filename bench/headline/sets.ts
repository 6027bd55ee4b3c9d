// A set is one measurement of every workload on every server. The machine's speed changes between sets, so servers are
// compared within each, and the table has the ranges over all.

import { median } from '../metrics.ts'

export const SERVERS = ['tsq', 'NSQ in memory', 'NSQ with default flags'] as const
export type ServerName = (typeof SERVERS)[number]

export interface MeasuredSet {
  readonly date: string
  /** The machine, the versions and the options. Sets that differ in these cannot be combined. */
  readonly conditions: string
  /** By workload and server, the messages per second of each run. */
  readonly rates: Record<string, Record<ServerName, number[]>>
}

const twoDigits = (rate: number): string => Number(rate.toPrecision(2)).toLocaleString('en-US')
const hundredths = (ratio: number): string => ratio.toFixed(2)

function rangeOf(values: readonly number[], format: (value: number) => string): string {
  return [...new Set([Math.min(...values), Math.max(...values)].map(format))].join('–')
}

/** A Markdown table, after the conditions and the dates. */
export function describeSets(sets: readonly MeasuredSet[]): string {
  const conditions = new Set(sets.map((set) => set.conditions))
  if (conditions.size !== 1) {
    throw new Error(`the sets have different conditions:\n${[...conditions].join('\n')}`)
  }
  const [ours, ...peers] = SERVERS
  const heads = ['Workload', 'Sets', ...SERVERS, ...peers.map((peer) => `${ours} ÷ ${peer}`)]
  const workloads = new Set(sets.flatMap(({ rates }) => Object.keys(rates)))
  const rows = [...workloads].map((workload) => {
    const measured = sets.flatMap(({ rates }) => rates[workload] ?? [])
    const ratesOf = (server: ServerName): number[] => measured.map((one) => median(one[server])!)
    const ratiosTo = (peer: ServerName): number[] =>
      ratesOf(peer).map((rate, i) => ratesOf(ours)[i]! / rate)
    return [
      workload,
      measured.length,
      ...SERVERS.map((server) => rangeOf(ratesOf(server), twoDigits)),
      ...peers.map((peer) => rangeOf(ratiosTo(peer), hundredths)),
    ]
  })
  const table = [heads, heads.map(() => '---'), ...rows].map((cells) => `| ${cells.join(' | ')} |`)
  const dates = sets.map(({ date }) => date).join(', ')
  return [...conditions, `Measured at ${dates}`, '', ...table, ''].join('\n')
}
