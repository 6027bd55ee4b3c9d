// What filters cost: node bench/dist/filters/main.js [--nats <nats-server>] [--events N] [--backlog N] [--repeats N]

import { parseArgs } from 'node:util'

import { parseNumber } from '@tsq/testing'

import { median } from '../metrics.ts'
import type { Reading } from '../receive/workload.ts'
import { fanOutInJetStream, fanOutInTsq } from './fan-out.ts'
import { skipBacklog } from './skipping.ts'

const { values } = parseArgs({
  options: {
    nats: { type: 'string' },
    events: { type: 'string', default: '300000' },
    backlog: { type: 'string', default: '10000000' },
    repeats: { type: 'string', default: '3' },
  },
})
const { nats } = values
const events = parseNumber(values.events)
const backlog = parseNumber(values.backlog)

const sides = new Map<string, () => Promise<Reading>>([
  ['tsq, ten channels without filters', () => fanOutInTsq(events, false)],
  ['tsq, ten channels with a tenth each', () => fanOutInTsq(events, true)],
])
// Fewer events, so that its turn takes about as long.
if (nats !== undefined)
  sides.set('JetStream, ten consumers with a tenth each', () => fanOutInJetStream(nats, events / 5))

const readings = new Map<string, Reading[]>()
for (let turn = 0; turn < parseNumber(values.repeats); turn++)
  for (const [name, run] of sides) readings.set(name, [...(readings.get(name) ?? []), await run()])
for (const [name, all] of readings) {
  const cpu = median(all.map(({ cpuMicros }) => cpuMicros))!.toFixed(2)
  const rate = Math.round(median(all.map(({ perSecond }) => perSecond))!)
  console.log(`${name}: ${cpu} µs of the server's CPU per event, ${rate} events/s`)
}

const BACKLOGS = [
  [backlog / 10, false],
  [backlog, false],
  [backlog, true],
] as const
for (const [count, keepsTenth] of backlog > 0 ? BACKLOGS : []) {
  const { timeMs, stallMs, stallCpuMs, peakBytes } = await skipBacklog(count, keepsTenth)
  const stall = `longest wait ${stallMs!.toFixed(0)} ms (${stallCpuMs!.toFixed(0)} ms of CPU)`
  console.log(
    `skipping ${keepsTenth ? 'nine tenths' : 'all'} of ${count}: ${(timeMs / 1_000).toFixed(1)} s, ${stall}, peak ${Math.round(peakBytes / 1e6)} MB`,
  )
}
