import { setTimeout as sleep } from 'node:timers/promises'

import { cpuMicrosBetween, NsqdProcess, readCpu, until } from '@tsq/testing'

import { nsqdCommand } from '../bundle.ts'
import { RawHttp } from './raw-http.ts'
import { BODY, checkBody, type Load, measure, QUEUE, type Reading, share } from './workload.ts'

const RECEIVE = `/receive?topic=${QUEUE}&channel=${QUEUE}`
const FILL_BATCH = 1_000
/** For the garbage of opening the connections. */
const SETTLE_MS = 2_000

interface Received {
  readonly messages: readonly { readonly token: string; readonly body: string }[]
}

async function withNsqd<T>(
  connections: number,
  run: (nsqd: NsqdProcess, open: RawHttp[]) => Promise<T>,
): Promise<T> {
  await using nsqd = await NsqdProcess.start({
    command: nsqdCommand(),
    flags: ['--ack-after=write'],
    killsOnDispose: true,
  })
  await nsqd.createTopic(QUEUE, QUEUE)
  // Above its usual share of connections, HTTP takes more only while it has a consumer.
  await nsqd.postOk(`${RECEIVE}&wait=0`)
  const open: RawHttp[] = []
  try {
    while (open.length < connections) open.push(await RawHttp.open(nsqd.httpPort))
    return await run(nsqd, open)
  } finally {
    for (const one of open) one[Symbol.dispose]()
  }
}

/** Each request finishes the batch before it. */
export function receiveFromTsq(load: Load): Promise<Reading> {
  return withNsqd(load.workers, (nsqd, open) => {
    const fill = async (): Promise<void> => {
      for (let left = load.messages; left > 0; left -= FILL_BATCH)
        await open[0]!.post(`/mpub?topic=${QUEUE}`, `${BODY}\n`.repeat(Math.min(left, FILL_BATCH)))
    }
    return measure(nsqd.pid, load.messages, fill, async () => {
      const workers = open.map((http) => ({ http, finish: [] as string[] }))
      await share(load, workers, async (worker, max) => {
        const body = JSON.stringify({ finish: worker.finish })
        const { messages } = JSON.parse(
          await worker.http.post(`${RECEIVE}&max=${max}`, body),
        ) as Received
        for (const message of messages) checkBody(message.body.length)
        worker.finish = messages.map(({ token }) => token)
        return messages.length
      })
      await Promise.all(
        workers.map(({ http, finish }) => http.post('/finish', JSON.stringify(finish))),
      )
      if (!(await nsqd.isDrained(QUEUE, QUEUE))) throw new Error('tsq has messages left')
    })
  })
}

const publish = (http: RawHttp): Promise<number> =>
  http.post(`/pub?topic=${QUEUE}`, BODY).then(() => 1)

/** The yardstick for single receives. */
export function publishToTsq(load: Load): Promise<Reading> {
  return withNsqd(load.workers, (nsqd, open) =>
    measure(
      nsqd.pid,
      load.messages,
      async () => {},
      () => share(load, open, publish),
    ),
  )
}

/** nsqd's CPU time in ms per second while this many requests wait. @param ms less than 2 minutes. */
export function idleCpuOf(requests: number, ms: number): Promise<number> {
  return withNsqd(requests, async (nsqd, open) => {
    const waits = Promise.race(open.map((http) => http.post(`${RECEIVE}&wait=2m`, '{}')))
    const measured = async (): Promise<number> => {
      const allWait = async (): Promise<boolean> =>
        (await nsqd.channel(QUEUE, QUEUE))?.clients[0]?.ready_count === requests
      await until('all requests wait', allWait, { timeoutMs: 60_000, everyMs: 200 })
      await sleep(SETTLE_MS)
      const before = readCpu(nsqd.pid)
      await sleep(ms)
      return (cpuMicrosBetween(before, readCpu(nsqd.pid)) ?? Number.NaN) / ms
    }
    const result = await Promise.race([measured(), waits])
    if (typeof result === 'string') throw new Error(`a request has ended with ${result}`)
    return result
  })
}
