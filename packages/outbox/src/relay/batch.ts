// Publishes one batch of rows: keys in parallel, and each key's next row only after the previous one's OK.

import { ArgumentError, type ProducerPool, type PublishOptions, ServerError } from '@tsq/client'
import { RawJson, withLimitHint } from '@tsq/protocol'

import type { Failure, Row } from '../sql/table.ts'

/** nsqd's refusals of the message itself. Any other error is about the topic, the node or the relay's permissions. */
const INVALID_MESSAGE_CODES: ReadonlySet<string> = new Set(['E_BAD_MESSAGE', 'E_BAD_TOPIC'])

/** nsqd's refusal of a delay, with its `--max-defer-timeout`. */
const DELAY_TOO_LONG = /header ##defer \d+ out of range 0-(\d+)/

/** A row that is in neither list stays in the outbox. */
export interface BatchResult {
  readonly published: Row[]
  readonly invalid: Failure[]
  /** The first error of each topic that was given up for this batch. */
  readonly refused: Map<string, Error>
  /** nsqd's limit, if it refused a delay. That row waits until it is within the limit. */
  maxDelayMs?: number
}

export interface BatchOptions {
  readonly maxMessageBytes: number
  /** When it is aborted, no further row is sent. */
  readonly stopping: AbortSignal
}

export async function publishBatch(
  producer: Pick<ProducerPool, 'publish'>,
  rows: readonly Row[],
  { maxMessageBytes, stopping }: BatchOptions,
): Promise<BatchResult> {
  const result: BatchResult = { published: [], invalid: [], refused: new Map() }

  async function publishInOrder(lane: readonly Row[], topic: AbortController): Promise<void> {
    for (const row of lane) {
      if (topic.signal.aborted || stopping.aborted) return
      const body = row.body ?? row.bytes
      if (body === null) {
        const reason =
          row.size > maxMessageBytes
            ? `message too big ${row.size} > ${maxMessageBytes} (see --max-msg-size)`
            : 'body is empty'
        result.invalid.push({ row, reason })
        continue
      }
      if (row.delayMs !== Infinity && (row.delayMs ?? 0) > (result.maxDelayMs ?? Infinity)) continue
      try {
        await producer.publish(row.topic, body, optionsOf(row, topic.signal))
        result.published.push(row)
      } catch (error) {
        const limit = error instanceof ServerError ? DELAY_TOO_LONG.exec(error.serverText) : null
        if (limit !== null) {
          // A deferred message is exempt from its key's order, so the key's later rows continue.
          result.maxDelayMs = Math.min(Number(limit[1]), result.maxDelayMs ?? Infinity)
        } else if (isInvalidMessage(error)) {
          const text = error instanceof ServerError ? withLimitHint(error.message) : error.message
          const reason = text.replace('the option maxMessageBytes', '--max-msg-size')
          result.invalid.push({ row, reason })
        } else if (!topic.signal.aborted) {
          result.refused.set(row.topic, error as Error)
          // nsqd closes the connection at each refusal, so the topic's other rows would each cost a new one.
          topic.abort()
        }
      }
    }
  }

  const lanes = [...groupBy(rows, (row) => row.topic)].flatMap((ofTopic) => {
    const topic = new AbortController()
    // A row without a key waits for no other.
    return [...groupBy(ofTopic, (row) => row.key ?? row)].map((lane) => publishInOrder(lane, topic))
  })
  await Promise.all(lanes)
  return result
}

function isInvalidMessage(error: unknown): error is Error {
  if (error instanceof ServerError) return INVALID_MESSAGE_CODES.has(error.serverCode)
  return error instanceof ArgumentError
}

function optionsOf({ id, key, headers, delayMs }: Row, signal: AbortSignal): PublishOptions {
  const raw =
    headers && Object.entries(headers).map(([name, json]) => [name, new RawJson(json)] as const)
  return {
    signal,
    id,
    key: key ?? undefined,
    delayMs: delayMs !== null && delayMs > 0 ? delayMs : undefined,
    headers: raw ? Object.fromEntries(raw) : undefined,
  }
}

function groupBy(rows: readonly Row[], by: (row: Row) => unknown): Iterable<Row[]> {
  const groups = new Map<unknown, Row[]>()
  for (const row of rows) {
    const group = groups.get(by(row))
    if (group === undefined) groups.set(by(row), [row])
    else group.push(row)
  }
  return groups.values()
}
