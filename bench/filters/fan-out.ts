// Ten consumers of one topic or stream, while one connection publishes. Both use their Node client.

import { AckPolicy, jetstream, jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import { Consumer, Producer } from '@tsq/client'
import { findFreePort, NsqdProcess, TempFolder, until } from '@tsq/testing'

import { Server } from '../brokers/server.ts'
import { nsqdCommand } from '../bundle.ts'
import { measure, type Reading } from '../receive/workload.ts'
import { BATCH, BODIES, EVENTS, setFilter, TOPIC, TYPES } from './events.ts'

const IN_FLIGHT = 1_000
/** The publisher waits for the consumers after this many events, so that they read from memory. */
const ROUND = 5_000
const WAIT = { timeoutMs: 60_000, everyMs: 1 }

/** Counts the deliveries, and checks their number. */
class Run {
  received = 0
  #expected = 0

  measure(
    pid: number,
    events: number,
    copies: number,
    publishBatch: () => Promise<unknown>,
  ): Promise<Reading> {
    const rounds = Math.ceil(events / ROUND)
    const run = async (): Promise<void> => {
      for (let round = 0; round < rounds; round++) {
        for (let sent = 0; sent < ROUND; sent += BATCH) await publishBatch()
        this.#expected += ROUND * copies
        await until('the consumers have caught up', () => this.received >= this.#expected, WAIT)
        if (this.received > this.#expected) throw new Error('too many deliveries')
      }
    }
    return measure(pid, rounds * ROUND, async () => {}, run)
  }
}

export async function fanOutInTsq(events: number, hasFilters: boolean): Promise<Reading> {
  await using nsqd = await NsqdProcess.start({
    command: nsqdCommand(),
    flags: ['--ack-after=write'],
    killsOnDispose: true,
  })
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  for (const type of TYPES) {
    await nsqd.createTopic(TOPIC, type)
    if (hasFilters) await setFilter(nsqd, type, type)
  }
  const run = new Run()
  const consumers = TYPES.map(
    (channel) =>
      new Consumer({ nsqd: nsqd.tcpAddress, topic: TOPIC, channel, maxInFlight: IN_FLIGHT }),
  )
  try {
    for (const consumer of consumers) consumer.run(() => void (run.received += 1))
    const copies = hasFilters ? 1 : TYPES.length
    return await run.measure(nsqd.pid, events, copies, () => producer.publishMany(TOPIC, BODIES))
  } finally {
    await Promise.all(consumers.map((consumer) => consumer.close()))
  }
}

/** Durable consumers of a file stream, each with a subject filter and explicit acknowledgements. */
export async function fanOutInJetStream(program: string, events: number): Promise<Reading> {
  using folder = new TempFolder('jetstream')
  const port = await findFreePort()
  const command = [program, '-js', '-sd', folder.path, '-a', '127.0.0.1', '-p', String(port)]
  await using server = await Server.start(command, port)
  const open = await Promise.all(Array.from({ length: TYPES.length + 1 }, () => connect({ port })))
  try {
    const manager = await jetstreamManager(open[0]!)
    await manager.streams.add({ name: TOPIC, subjects: TYPES })
    const run = new Run()
    for (const [i, type] of TYPES.entries()) {
      const name = `consumer-${i}`
      await manager.consumers.add(TOPIC, {
        durable_name: name,
        filter_subject: type,
        ack_policy: AckPolicy.Explicit,
        max_ack_pending: IN_FLIGHT,
      })
      const consumer = await jetstream(open[i + 1]!).consumers.get(TOPIC, name)
      await consumer.consume({
        max_messages: IN_FLIGHT,
        callback: (message) => {
          message.ack()
          run.received += 1
        },
      })
    }
    const stream = jetstream(open[0]!)
    return await run.measure(server.pid, events, 1, () =>
      Promise.all(EVENTS.map(({ type, body }) => stream.publish(type, body))),
    )
  } finally {
    await Promise.all(open.map((one) => one.close()))
  }
}
