// Producers and consumers that run on the node, and use the addresses that the manual gives. Their parent is `Release`.
//
// `invoices` is ordered and deduplicated, and each message is retried until it is acknowledged. `orders` has no settings,
// and a message whose publish fails is given up. The channel `live` is consumed all the time, and `archive` only at the end
// of a round, so that every node has a backlog during an action.

import { setTimeout as sleep } from 'node:timers/promises'

import {
  checkHistory,
  type ClientEvent,
  describeViolations,
  Random,
  SEED,
  sentSince,
} from '@tsq/testing'
import { Consumer, Producer } from 'tsq'

export type Request =
  /** `isPlanned` says that no process will be killed, so that the handlers of a key must not overlap. */
  | { readonly type: 'publish'; readonly isPlanned: boolean }
  | { readonly type: 'pause' }
  /** Ends a round. Only messages that were acknowledged before `dueBeforeMs` have to arrive. */
  | { readonly type: 'check'; readonly dueBeforeMs?: number }

export interface Report {
  readonly violations: readonly string[]
  readonly acknowledged: number
  readonly failedPublishes: number
  readonly redelivered: number
  /** From the first attempt to the `OK`. */
  readonly longestPublishMs: number
  /** From the `OK` to the delivery on `live`. */
  readonly longestDeliveryMs: number
}

const TOPICS = ['invoices', 'orders']
const CHANNELS = ['live', 'archive']
/** Two hash to each of the six partitions, so every leader receives invoices. */
const KEYS = [0, 1, 2, 3, 4, 5, 7, 8, 10, 14, 23, 34].map((number) => `customer-${number}`)
const ORDER_PRODUCERS = 3
/** Between the messages of a producer. */
const MEAN_INTERVAL_MS = 500
/** How often an acknowledged invoice is sent again, as if its `OK` had been lost. */
const RESEND_PROBABILITY = 0.1
/** Then an order's producer reconnects, so that the service sends orders to new pods too. */
const ORDERS_PER_CONNECTION = 4
const MAX_HANDLING_MS = 100
/** A message counts as lost after this long without any delivery. It exceeds nsqd's message timeout. */
const QUIET_MS = 90_000

const random = new Random(SEED)
const history: (ClientEvent & { readonly timeMs: number })[] = []
let roundStart = 0
let isPlanned = false
let isPublishing = false
let publishing: Promise<unknown> = Promise.resolve()
let nextId = 0

function log(text: string): void {
  console.log(new Date().toISOString(), text)
}

function record(event: ClientEvent): void {
  history.push({ timeMs: Date.now(), ...event })
  log(JSON.stringify(event))
}

function connect(): Producer {
  const producer = new Producer({ nsqd: 'tsq-nsqd:4150' })
  producer.on('error', ({ message }) => log(`producer: ${message}`))
  return producer
}

function pace(): Promise<void> {
  return sleep(MEAN_INTERVAL_MS * (0.5 + random.next()))
}

async function attempt(producer: Producer, topic: string, id: string, key = id): Promise<boolean> {
  const node = 'tsq-nsqd'
  record({ type: 'sent', id, key, node })
  try {
    await producer.publish(topic, JSON.stringify({ id, customer: key }))
    record({ type: 'acknowledged', id, node })
    return true
  } catch (error) {
    record({ type: 'failed', id, node, reason: (error as Error).message })
    return false
  }
}

/** A key ends with a new message, so that its delivery shows that any second copy has been delivered too. */
async function publishInvoices(key: string): Promise<void> {
  const producer = connect()
  const sent: string[] = []
  const publish = async (id: string): Promise<void> => {
    while (!(await attempt(producer, 'invoices', id, key))) await pace()
  }
  // oxlint-disable-next-line no-unmodified-loop-condition
  while (isPublishing) {
    await pace()
    if (sent.length > 0 && random.chance(RESEND_PROBABILITY)) await publish(random.pick(sent))
    sent.push(`${key}/${nextId++}`)
    await publish(sent.at(-1)!)
  }
  await producer.close()
}

async function publishOrders(): Promise<void> {
  // oxlint-disable-next-line no-unmodified-loop-condition
  while (isPublishing) {
    const producer = connect()
    for (let i = 0; i < ORDERS_PER_CONNECTION; i++) {
      await pace()
      if (!(await attempt(producer, 'orders', `order/${nextId++}`))) break
    }
    await producer.close()
  }
}

function consume(channel: string): Consumer[] {
  return TOPICS.map((topic) => {
    const consumer = new Consumer({
      topic,
      channel,
      lookupd: 'tsq-nsqd-pods:4151',
      maxInFlight: 100,
    })
    consumer.on('error', ({ message }) => log(`consumer of ${topic}/${channel}: ${message}`))
    consumer.run(async (message) => {
      const { id } = message.json<{ readonly id: string }>()
      const node = message.address
      record({ type: 'delivered', id, channel, messageId: message.id, node, isPlanned })
      if (channel === 'live') await sleep(random.below(MAX_HANDLING_MS))
      record({ type: 'finished', id, channel })
    })
    return consumer
  })
}

async function pause(): Promise<void> {
  isPublishing = false
  await publishing
}

/** The longest time from a message's first event that matches `from` to its first that matches `to`. */
function longestMs(events: typeof history, from: ClientEvent['type'], to: typeof from): number {
  const firstTimes = (type: typeof from): Map<string, number> =>
    new Map(
      events
        .filter((event) => event.type === type && !('channel' in event && event.channel !== 'live'))
        .map(({ id, timeMs }) => [id, timeMs] as const)
        .toReversed(),
    )
  const starts = firstTimes(from)
  return Math.max(0, ...[...firstTimes(to)].map(([id, ms]) => ms - (starts.get(id) ?? ms)))
}

async function check(dueBeforeMs = Infinity): Promise<Report> {
  await pause()
  const round = (): typeof history =>
    (sentSince(history, roundStart) as typeof history).filter(
      ({ type, timeMs }) => type !== 'acknowledged' || timeMs < dueBeforeMs,
    )
  const archive = consume('archive')
  const startMs = Date.now()
  const isQuiet = (): boolean => Date.now() - Math.max(startMs, history.at(-1)!.timeMs) > QUIET_MS
  do await sleep(1_000)
  while (checkHistory(round(), CHANNELS).violations.lost.length > 0 && !isQuiet())
  await Promise.all(archive.map((consumer) => consumer.close()))
  const events = round()
  roundStart = history.length
  const verdict = checkHistory(events, CHANNELS)
  return {
    violations: describeViolations(verdict),
    acknowledged: verdict.acknowledged,
    failedPublishes: verdict.failedPublishes,
    redelivered: verdict.redelivered,
    longestPublishMs: longestMs(events, 'sent', 'acknowledged'),
    longestDeliveryMs: longestMs(events, 'acknowledged', 'delivered'),
  }
}

async function answer(request: Request): Promise<Report | null> {
  log(`request: ${JSON.stringify(request)}`)
  if (request.type === 'check') return check(request.dueBeforeMs)
  await pause()
  if (request.type === 'publish') {
    isPlanned = request.isPlanned
    isPublishing = true
    publishing = Promise.all([
      ...KEYS.map((key) => publishInvoices(key)),
      ...Array.from({ length: ORDER_PRODUCERS }, publishOrders),
    ])
  }
  return null
}

consume('live')
process.on('message', (request: Request) => {
  void answer(request).then((reply) => process.send!({ reply }))
})
