// The recorded time of each test file, in `times.tsv`. The runner schedules from it, and `--record` updates it.

import { readFileSync, writeFileSync } from 'node:fs'
import path from 'node:path'

export interface Time {
  /** Wall time, without the time that the test's main thread waited for a core. */
  readonly seconds: number
  /** Of the test and of the processes that it started and waited for. */
  readonly cpuSeconds: number
}

/** By the test's source file. */
export type Times = ReadonlyMap<string, Time>

const FILE = 'scripts/test-runner/times.tsv'
const HEADING = '# Written by "npm test -- --record". Columns: seconds, CPU seconds, file.\n'

export function readTimes(root: string): Times {
  const lines = readFileSync(path.join(root, FILE), 'utf8').split(/\r?\n/)
  const rows = lines.filter((line) => /^\d/.test(line)).map((line) => line.split('\t'))
  return new Map(
    rows.map(([seconds, cpuSeconds, source]) => [
      source!,
      { seconds: Number(seconds), cpuSeconds: Number(cpuSeconds) },
    ]),
  )
}

/** Writes the times of `sources`: the measured one, or else the one on record. Files that are gone are dropped. */
export function recordTimes(root: string, sources: readonly string[], measured: Times): void {
  const times = new Map([...readTimes(root), ...measured])
  const rows = sources.toSorted().flatMap((source) => {
    const time = times.get(source)
    return time ? [`${time.seconds.toFixed(1)}\t${time.cpuSeconds.toFixed(1)}\t${source}\n`] : []
  })
  writeFileSync(path.join(root, FILE), HEADING + rows.join(''))
}
