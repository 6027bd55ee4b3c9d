// What a dead letter says of its end, in words.

import type { DeadChoice, PeekedMessage } from '../../../src/api.ts'
import { commandLine } from './settings.ts'

export interface Death {
  /** Short, as the header has it. */
  readonly why: string
  readonly sentence: string
  readonly attempts: string
  /** Milliseconds since 1970; undefined if it does not say. */
  readonly at: number | undefined
}

const SENTENCES: Readonly<Record<string, string>> = {
  requeued: 'Its consumer gave it back',
  'timed out': 'Its consumer did not answer in time',
  'connection lost': 'Its consumer lost the connection',
}

export function deathOf({ headers = {} }: Pick<PeekedMessage, 'headers'>): Death {
  const why = textOf(headers['##dead_why'])
  const attempts = textOf(headers['##dead_attempts'])
  const at = Date.parse(textOf(headers['##dead_at']))
  const by = textOf(headers['##dead_by'])
  const end = Object.hasOwn(SENTENCES, why) ? SENTENCES[why]! : 'It was put here'
  const what = by === '' ? end : end.replace('Its consumer', () => `Its consumer ${by}`)
  return {
    why: why || 'unknown',
    sentence:
      attempts === '' ? `${what}.` : `${what} at delivery ${attempts}, the last one allowed.`,
    attempts,
    at: Number.isNaN(at) ? undefined : at,
  }
}

function textOf(value: unknown): string {
  return typeof value === 'string' ? value : ''
}

/** The result of returning dead letters. */
export function outcomeText(count: number, left: number): string {
  if (count === 0) return 'Returned none: somebody was faster.'
  return left === 0 ? `Returned ${count}.` : `Returned ${count}. ${left} are left, or died again.`
}

/** @param some the chosen ones; none for all that are meant. */
export function returnCommand(
  topic: string,
  channel: string,
  { why, where }: DeadChoice,
  some: readonly Pick<PeekedMessage, 'id'>[],
): string {
  const words = ['tsq', 'dead', 'return']
  if (some.length === 0) {
    if (why !== undefined) words.push(`--why=${why}`)
    if (where !== undefined) words.push(`--where=${where}`)
  }
  const ids = some.map(({ id }) => id).join(',')
  return commandLine([...words, topic, channel, ...(ids === '' ? [] : [ids])])
}
