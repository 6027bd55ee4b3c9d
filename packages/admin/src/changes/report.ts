// The rules that all previews and outcomes share: no node is left out, and "done" needs a change.

import { AdminError } from '../api/error.ts'
import type { AdminResult } from '../api/types.ts'
import type { Applied, Outcome, Preview, Target } from './types.ts'

/** The part of a result that says how complete it is. */
export type Coverage = Pick<AdminResult, 'nodes' | 'failed' | 'warnings' | 'departed'>

interface Wording<Kind> {
  readonly kind: Kind
  readonly summary: string
  readonly notes?: readonly (string | false | undefined)[]
}

export function previewOf(result: Coverage, wording: Wording<Preview['effect']>): Preview {
  const { kind, summary } = wording
  const gaps = gapsOf(result)
  const notes = notesOf(result, wording)
  const nodes = result.nodes.map(({ node }) => node)
  if (gaps.length === 0) return { summary, notes, gaps, nodes, effect: kind }
  // A node that was not counted may have something to change.
  const effect = kind === 'none' ? 'change' : kind
  if (result.nodes.length === 0)
    return { summary: 'No node has answered, so the effect is unknown.', notes, gaps, effect }
  return { summary: `On the nodes that have answered: ${summary}`, notes, gaps, nodes, effect }
}

export function outcomeOf(
  result: Coverage,
  wording: Wording<Exclude<Outcome['status'], 'failed'>>,
): Outcome {
  const { kind, summary } = wording
  const gaps = gapsOf(result)
  const notes = notesOf(result, wording)
  if (gaps.length === 0) return { status: kind, summary, notes, gaps }
  if (result.nodes.length === 0)
    return { status: 'failed', summary: 'No node has confirmed the change.', notes, gaps }
  return { status: 'partial', summary: `Not on every node: ${summary}`, notes, gaps }
}

export function applied<Result extends Coverage>(
  result: Result,
  wording: Parameters<typeof outcomeOf>[1],
): Applied<Result> {
  return { result, outcome: outcomeOf(result, wording) }
}

function gapsOf({ failed, departed }: Coverage): string[] {
  // The warning of departed nodes names them all, with the advice.
  const asked = failed.filter(({ awayMs }) => awayMs === undefined || departed === undefined)
  return [
    ...asked.map(({ node, message }) => (message.includes(node) ? message : `${node}: ${message}`)),
    ...(departed === undefined ? [] : [departed.warning]),
  ]
}

function notesOf({ warnings, departed }: Coverage, { notes = [] }: Wording<unknown>): string[] {
  const all = [...notes, ...warnings.filter((text) => text !== departed?.warning)]
  return [...new Set(all.filter((text) => typeof text === 'string'))]
}

/** For a read that only improves the wording, and so must not keep the change from being made. */
export function unlessRefused<T>(read: Promise<T>): Promise<T | undefined> {
  return read.catch((error: unknown) => {
    if (error instanceof AdminError) return undefined
    throw error
  })
}

/** `1 job`, `2,000 jobs` */
export function counted(count: number, noun: string): string {
  return `${count.toLocaleString('en-US')} ${noun}${count === 1 ? '' : 's'}`
}

/** The words of a queue's users, or those of NSQ. */
export function wordsOf({ topic, channel, isQueue = false }: Target) {
  if (isQueue) {
    const name = channel === undefined || channel === 'workers' ? topic : `${topic}/${channel}`
    return {
      subject: `queue ${name}`,
      item: 'job',
      dead: 'dead job',
      delayed: 'delayed',
      running: 'running',
    }
  }
  return {
    subject: channel === undefined ? `topic ${topic}` : `channel ${topic}/${channel}`,
    item: 'message',
    dead: 'dead letter',
    delayed: 'deferred',
    running: 'in flight',
  }
}
