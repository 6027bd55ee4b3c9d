import type { ExpectedMessage } from './expected-message.ts'

/** A message as its publisher knows it. */
export interface Message {
  /** `12.3` is the third message that step 12 published. The body contains the name. */
  readonly name: string
  readonly topic: string
  /** JSON. */
  readonly body: Buffer
  /** The ordering key, in a header or in the body. */
  readonly key: string | undefined
  /** JSON; undefined if it has none. */
  readonly headers: string | undefined
  /** 0 if it is not deferred. */
  readonly delayMs: number
  /** The only channel that gets it; undefined for all. */
  readonly onlyFor: string | undefined
  /** The original delivery state, if this is a returned dead letter. */
  readonly original: ExpectedMessage | undefined
  /** The node that accepted it. */
  nodeId: number
  publishedMs: number
  /** When it may be delivered; 0 if it is not deferred. */
  dueMs: number
  /** Its position in publish order; NaN if unknown. */
  position: number
  outcome: 'open' | 'acknowledged' | 'failed'
  ackedMs: number
  /** A failure occurred that its durability guarantee does not cover. */
  mayBeLost: boolean
  /** Set once an operator's request may have cancelled it in some channel. */
  cancellation: 'possible' | 'confirmed' | undefined
  /** Whether a cancellation has freed its publish id. */
  isIdFree: boolean | 'maybe'
  id: string | undefined
}

const FILLER = 'abcdefghijklmnopqrstuvwxyz0123456789'.repeat(200)
const NAME_AT = '{"name":"'.length

export interface MessageOptions {
  readonly delayMs?: number
  readonly hasHeaders?: boolean
  readonly key?: string | undefined
}

export function makeMessage(
  name: string,
  topic: string,
  bytes: number,
  { delayMs = 0, hasHeaders = false, key }: MessageOptions,
): Message {
  const headers = {
    of: name,
    ...(delayMs > 0 ? { '##defer': String(delayMs) } : {}),
    ...(key === undefined ? {} : { '##key': key }),
  }
  const content = { name, key: hasHeaders ? undefined : key, filler: FILLER.slice(0, bytes) }
  return {
    name,
    topic,
    body: Buffer.from(JSON.stringify(content)),
    key,
    headers: hasHeaders ? JSON.stringify(headers) : undefined,
    delayMs,
    onlyFor: undefined,
    original: undefined,
    nodeId: 0,
    publishedMs: 0,
    dueMs: 0,
    position: NaN,
    outcome: 'open',
    ackedMs: 0,
    mayBeLost: false,
    cancellation: undefined,
    isIdFree: false,
    id: undefined,
  }
}

export function nameIn(body: Buffer): string {
  return body.toString('latin1', NAME_AT, Math.max(body.indexOf('"', NAME_AT), NAME_AT))
}

/** The message that a channel gets when a dead letter is returned. */
export function returnedMessage(
  dead: Message,
  id: string,
  channel: string,
  original: ExpectedMessage | undefined,
): Message {
  const { '##defer': _, ...headers } = JSON.parse(dead.headers ?? '{}') as Record<string, string>
  return {
    ...dead,
    name: `${dead.name} (${id})`,
    headers: dead.headers && JSON.stringify(headers),
    delayMs: 0,
    onlyFor: channel,
    original,
    outcome: 'open',
    ackedMs: 0,
    mayBeLost: false,
    cancellation: undefined,
    isIdFree: false,
    id,
  }
}
