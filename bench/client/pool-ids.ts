// Measures what the ids of a ProducerPool cost: node bench/dist/client/pool-ids.js [<part of a load's name>]

import { ProducerPool } from '@tsq/client'
import { NsqdProcess } from '@tsq/testing'

import { nsqdCommand } from '../bundle.ts'
import { median } from '../metrics.ts'
import { layOut } from '../report.ts'

const BODY = Buffer.alloc(200, 'x')
const BATCH = Array.from({ length: 200 }, () => BODY)
const RUN_MS = 1_000
const REPEATS = 5
const LOADS = [
  { name: '1 caller', callers: 1, size: 1 },
  { name: '64 callers', callers: 64, size: 1 },
  { name: 'Batches, 2 callers', callers: 2, size: BATCH.length },
  { name: '64 callers, a header', callers: 64, size: 1, options: { headers: { tenant: 'x' } } },
]
/** Selects the loads whose names contain it. */
const only = process.argv[2] ?? ''

/** Returns the messages per second, on a fresh nsqd and after a warm-up. */
async function measure(retryUnknown: boolean, load: (typeof LOADS)[number]): Promise<number> {
  const { callers, size, options } = load
  await using nsqd = await NsqdProcess.start({ command: nsqdCommand(), killsOnDispose: true })
  await using pool = new ProducerPool({ nsqd: nsqd.tcpAddress, retryUnknown })
  const publish = (): Promise<unknown> =>
    size === 1 ? pool.publish('events', BODY, options) : pool.publishMany('events', BATCH)
  const run = async (): Promise<number> => {
    const startMs = performance.now()
    let count = 0
    const callInTurn = async (): Promise<void> => {
      for (; performance.now() - startMs < RUN_MS; count += size) await publish()
    }
    await Promise.all(Array.from({ length: callers }, callInTurn))
    return (count * 1_000) / (performance.now() - startMs)
  }
  await run()
  return await run()
}

const rows = [['messages/s', 'with ids', 'retryUnknown: false']]
for (const load of LOADS.filter(({ name }) => name.includes(only))) {
  const rates: number[][] = [[], []]
  for (let round = 0; round < REPEATS; round++)
    for (const [i, all] of rates.entries()) all.push(await measure(i === 0, load))
  rows.push([load.name, ...rates.map((all) => Math.round(median(all)!).toLocaleString('en-US'))])
}
process.stdout.write(`${layOut(rows, true)}\n`)
