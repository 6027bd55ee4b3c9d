import type { MessageHeaders } from './headed-publish.ts'

/**
 * Options of one publish. With `key`, `id`, `ttlMs` or `headers` the message has headers, which NSQ's nsqd does not take: see
 * {@link NotSupportedError}.
 *
 * @category Producer
 */
export interface PublishOptions {
  /** Aborts the publish. If it was not sent yet, it never is. Its promise rejects either way. */
  readonly signal?: AbortSignal | undefined
  /** Says what the message is about. Where a channel keeps the order of keys, messages of one key are handled one by one. */
  readonly key?: string | undefined
  /** Identifies the message. A topic with `dedupe_by=id` drops a second one with this id. */
  readonly id?: string | undefined
  /** How long the message may be delivered, in ms. */
  readonly ttlMs?: number | undefined
  /** The message is delivered after this time at the earliest: as {@link Producer.publishDeferred}. */
  readonly delayMs?: number | undefined
  /** What consumers get beside the body, if they ask for it. */
  readonly headers?: MessageHeaders | undefined
}

/**
 * Options of a publish of several messages, which all get them.
 *
 * @category Producer
 */
export type PublishManyOptions = Omit<PublishOptions, 'id'>

const KNOWN: Readonly<Record<keyof PublishOptions, true>> = {
  signal: true,
  key: true,
  id: true,
  ttlMs: true,
  delayMs: true,
  headers: true,
}

let hasWarned = false

/** Warns once per process. It does not throw, because existing programs may pass objects with other fields. */
export function warnOfUnknownOptions(options: object): void {
  if (hasWarned) return
  for (const name in options) {
    if (Object.hasOwn(KNOWN, name)) continue
    hasWarned = true
    const text = `unknown publish option ${JSON.stringify(name)} is ignored; the options are ${Object.keys(KNOWN).join(', ')} (printed once)`
    process.emitWarning(text, { type: 'TsqWarning' })
    return
  }
}
