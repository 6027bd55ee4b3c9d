// Gives a channel with a large backlog on disk a filter, while another client publishes elsewhere.

import { Producer } from '@tsq/client'
import { NsqdProcess, until } from '@tsq/testing'

import { nsqdCommand } from '../bundle.ts'
import { measure, quiet, type Reading } from '../scale/measure.ts'
import { BATCH, BODIES, setFilter, TOPIC, TYPES } from './events.ts'

const CHANNEL = 'mail'
const WAIT = { timeoutMs: 600_000, everyMs: 50 }

/** @param keepsTenth whether one type matches. Otherwise none does. */
export async function skipBacklog(events: number, keepsTenth: boolean): Promise<Reading> {
  await using nsqd = await NsqdProcess.start({
    command: nsqdCommand(),
    flags: ['--ack-after=write'],
    killsOnDispose: true,
  })
  await using producer = new Producer({ nsqd: nsqd.tcpAddress })
  await nsqd.createTopic(TOPIC, CHANNEL)
  const batches = Math.ceil(events / BATCH)
  for (let i = 0; i < batches; i++) await producer.publishMany(TOPIC, BODIES)
  await quiet(nsqd)
  const left = keepsTenth ? (batches * BATCH) / TYPES.length : 0
  const isDone = async (): Promise<boolean> => (await nsqd.channel(TOPIC, CHANNEL))?.depth === left
  const run = async (): Promise<void> => {
    await setFilter(nsqd, CHANNEL, keepsTenth ? TYPES[0]! : 'none')
    await until('the backlog is filtered', isDone, WAIT)
  }
  return await measure(nsqd, { name: 'filter', run })
}
