import {
  type Broker,
  childCountOf,
  isKeptTopic,
  KEPT,
  type Publisher,
  type StoredMessage,
  TakenIds,
  type TimeSlicer,
  type Topic,
  whenStored,
} from '@tsq/broker'
import {
  type ChannelName,
  headerEntries,
  HEADERS_KIND_BYTES,
  HEADERS_LENGTH_BYTES,
  MESSAGE_BODY_OFFSET,
  type TopicName,
  withHeaders,
} from '@tsq/protocol'

import type { ComparedLog } from './comparison.ts'

/** What is in flight at a time, and so can be published twice if the node dies. */
const WINDOW = { messages: 1_000, bytes: 1024 * 1024 }

export interface Republishing {
  readonly broker: Broker
  readonly slicer: TimeSlicer
  readonly isDryRun: boolean
  /** Called when the log's `start` has advanced by this many messages. */
  onProgress(count: number): void
}

/**
 * Publishes the pending messages of a log from its `start` on, in order, to the channels that had not settled them.
 *
 * @throws at the first message that cannot be published, with `start` at that one.
 */
export async function republish(compared: ComparedLog, context: Republishing): Promise<void> {
  const { broker, slicer, isDryRun } = context
  const { log } = compared
  const sent: { readonly sequence: number; readonly stored?: () => Promise<void> }[] = []
  let publisher: Publisher | undefined
  let bytes = 0
  const flush = async (): Promise<void> => {
    let count = 0
    try {
      for (const one of sent.splice(0)) {
        await one.stored?.()
        compared.start = one.sequence + 1
        count += 1
      }
    } finally {
      if (count > 0) context.onProgress(count)
    }
    publisher = undefined
    bytes = 0
  }
  try {
    for (const message of log.messages(compared.start)) {
      if (slicer.isDue) await slicer.pauseIfDue()
      if (message === undefined) continue
      const channels = log.pendingFor(message)
      if (channels !== 'all' && channels.length === 0) continue
      const { sequence, frame } = message
      if (isDryRun) sent.push({ sequence })
      else {
        const topic = targetOf(broker, log.name, channels === 'all' ? log.channels : channels)
        publisher ??= topic.openPublisher()
        sent.push({
          sequence,
          stored: publish(topic, publisher, message, channels, broker.clock.wallMs()),
        })
      }
      bytes += frame.length
      if (sent.length >= WINDOW.messages || bytes >= WINDOW.bytes) await flush()
    }
  } finally {
    await flush()
  }
}

/** @throws if the topic or a channel is missing. Only the operator knows whether it was deleted or lost. */
function targetOf(broker: Broker, name: TopicName, channels: readonly string[]): Topic {
  if (isKeptTopic(name)) broker.internalTopic(name).channel(KEPT)
  const topic = broker.find(name)
  if (topic === undefined) throw new Error('it does not exist; create it, or drop the copy')
  const missing = channels.find((channel) => !topic.channels.has(channel as ChannelName))
  if (missing === undefined) return topic
  throw new Error(`channel ${missing} does not exist; create it, or drop the copy`)
}

/** Returns the function that waits until the message is replicated, or else synced. */
function publish(
  topic: Topic,
  publisher: Publisher,
  { frame, dueMs, hasHeaders }: StoredMessage,
  channels: 'all' | readonly string[],
  wallMs: number,
): () => Promise<void> {
  const { own } = topic
  const { intake } = publisher
  const body = frame.subarray(MESSAGE_BODY_OFFSET + (hasHeaders ? HEADERS_KIND_BYTES : 0))
  // The children of a parent get new places, maybe in other partitions, so it can only follow them.
  const delayMs = childCountOf(dueMs) === undefined ? Math.max(Math.ceil(dueMs - wallMs), 0) : 0
  let from = publisher.endSequence
  if (channels !== 'all')
    for (const channel of channels) intake.publishFor(channel as ChannelName, body, hasHeaders)
  else if (hasHeaders) from = intake.publishWithHeaders(body, 0, body.length, delayMs)
  else from = intake.publish(body, 0, body.length, delayMs)
  const to = publisher.endSequence
  const taken = channels === 'all' && hasHeaders ? TakenIds.ofLast(publisher) : undefined
  // The frame is borrowed, and a partition's leader tells of a taken id only later.
  const copy = taken?.mayHaveAny === true ? Buffer.from(body) : undefined
  const confirm = async (
    stored: Publisher['intake'],
    first: number,
    end: number,
  ): Promise<void> => {
    await whenStored(stored, first, end)
    if (stored === own.intake && !own.isReplicated && first < end)
      await own.moves.syncSuccessors(own.log, [first, end])
  }
  return async () => {
    await confirm(intake, from, to)
    if (copy === undefined || taken!.indexes().length === 0) return
    // Other work has taken the id while this message was stranded, and both must be delivered.
    const [other, message] = [topic.openPublisher(), withoutId(copy)]
    const first = other.intake.publishWithHeaders(message, 0, message.length, delayMs)
    await confirm(other.intake, first, other.endSequence)
  }
}

/** @param message length(uint16) JSON body. */
function withoutId(message: Buffer): Buffer {
  const body = HEADERS_LENGTH_BYTES + message.readUInt16BE(0)
  const kept = headerEntries(message, HEADERS_LENGTH_BYTES, body).filter(
    ([name]) => name !== '##id',
  )
  const json = `{${kept.map(([name, value]) => `"${name}":${value}`).join()}}`
  return withHeaders(Buffer.from(json), message.subarray(body))
}
