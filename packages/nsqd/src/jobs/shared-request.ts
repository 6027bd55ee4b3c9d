// Answers the calls that share a request, so that each keeps its deadline and a slow one delays no other.
// See docs/reference/job-calls.md#sharing-a-request.

import type { Clock } from '@tsq/broker'

import type { Eventually } from './eventually.ts'
import { isAnswer, isChange, type NodeReply, unknown } from './node-call.ts'
import { timeoutOf } from './parse.ts'

/** How long a reply waits for the other calls of its request. */
const MAX_WAIT_FOR_OTHERS_MS = 100
const MAX_RESPONSE_BYTES = 16 * 1024 * 1024
const AGAIN = { outcome: 'again' } as const

export type SharedReply = NodeReply | typeof AGAIN

interface SharedCall {
  readonly op: string
  readonly token?: string | undefined
  readonly timeout_ms?: number | undefined
}

/** @param run never throws or rejects. */
export function answerAll<C extends SharedCall>(
  clock: Clock,
  calls: readonly C[],
  run: (call: C) => Eventually<NodeReply>,
): Eventually<SharedReply[]> {
  const replies: SharedReply[] = []
  const slow = new Map<number, Promise<NodeReply>>()
  let bytes = 0
  let hasList = false
  /** Keeps a reply, unless it is that of a read and the response is full. */
  const keep = (at: number, reply: NodeReply): void => {
    if (bytes >= MAX_RESPONSE_BYTES && !isChange(calls[at]!)) return
    replies[at] = reply
    bytes += sizeOf(reply)
  }
  for (const [at, call] of calls.entries()) {
    replies.push(AGAIN)
    if (bytes >= MAX_RESPONSE_BYTES && !isChange(call)) continue
    // One page can fill a response.
    const isList = call.op === 'list' || call.op === 'list_schedules' || call.op === 'children'
    if (isList && hasList) continue
    hasList ||= isList
    const reply = run(call)
    if (reply instanceof Promise) slow.set(at, reply)
    else keep(at, reply)
  }
  if (slow.size === 0) return replies
  return new Promise((resolve) => {
    const startMs = clock.now()
    /** When the request stops waiting for the calls that can be repeated. */
    let leaveMs = slow.size < calls.length ? startMs + MAX_WAIT_FOR_OTHERS_MS : Infinity
    let cancel: (() => void) | undefined
    const deadlineOf = (at: number): number => startMs + timeoutOf(calls[at]!)
    // Repeating a change without a token could make it twice.
    const endOf = (at: number): number =>
      isChange(calls[at]!) && calls[at]!.token === undefined
        ? deadlineOf(at)
        : Math.min(deadlineOf(at), leaveMs)
    const wait = (): void => {
      cancel?.()
      if (slow.size === 0) return resolve(replies)
      let nextMs = Infinity
      for (const at of slow.keys()) nextMs = Math.min(nextMs, endOf(at))
      cancel = clock.after(Math.max(nextMs - clock.now(), 0), () => expire(nextMs))
    }
    const expire = (nowMs: number): void => {
      for (const at of slow.keys()) {
        if (endOf(at) > nowMs) continue
        slow.delete(at)
        if (deadlineOf(at) > nowMs) continue
        const call = calls[at]!
        replies[at] = unknown(
          'INCOMPLETE',
          `no answer within ${timeoutOf(call)} ms`,
          isChange(call),
        )
        leaveMs = Math.min(leaveMs, nowMs + MAX_WAIT_FOR_OTHERS_MS)
      }
      wait()
    }
    const settle = (at: number, reply: NodeReply): void => {
      if (!slow.delete(at)) return
      keep(at, reply)
      const isFirst = leaveMs === Infinity
      if (isFirst) leaveMs = clock.now() + MAX_WAIT_FOR_OTHERS_MS
      if (isFirst || slow.size === 0) wait()
    }
    for (const [at, reply] of slow) void reply.then((one) => settle(at, one))
    wait()
  })
}

function sizeOf(reply: NodeReply): number {
  if (!isAnswer(reply)) return 0
  if ((reply.page ?? reply.schedule_page) !== undefined) return MAX_RESPONSE_BYTES
  const { body, body_base64: base64, headers_json: headers, result_json: result } = reply.job ?? {}
  const characters =
    ((body ?? base64)?.length ?? 0) + (headers?.length ?? 0) + (result?.length ?? 0)
  return characters * (1 + (reply.jobs?.length ?? 0))
}
