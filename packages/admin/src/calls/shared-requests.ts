// Hot: sends calls to nodes, and lets the calls that are made at the same time share a request.
// See docs/reference/job-calls.md#sharing-a-request.

import {
  CALLS_PATH,
  type CallsResponse,
  type JobCall,
  type JobReply,
  kindOfCall,
  MAX_CALLS_PER_REQUEST,
  MAX_SHARED_REQUEST_BYTES,
} from '@tsq/protocol'

import type { Transport } from '../api/transport.ts'
import { SourceError } from '../http/upstream-error.ts'
import type { Json } from '../shapes.ts'

/** How long nsqd may search for the jobs of one page. */
const SEARCH_MS = 5_000
/** A character takes up to three bytes. The rest is for the text around the calls. */
const MAX_SHARED_CHARACTERS = Math.floor(MAX_SHARED_REQUEST_BYTES / 3) - 2 * MAX_CALLS_PER_REQUEST
const OUTCOMES: ReadonlySet<unknown> = new Set<CallsResponse['replies'][number]['outcome']>([
  'done',
  'unchanged',
  'absent',
  'unknown',
  'refused',
  'again',
])
const NO_PARAMS = {}
/** Fewer reads cost less than a second request. */
const MIN_CALLS_TO_SPLIT = 12

interface Waiting {
  /** The call, as JSON. */
  readonly text: string
  readonly resolve: (reply: JobReply) => void
  readonly reject: (error: unknown) => void
}

interface Batch {
  readonly node: string
  readonly kind: ReturnType<typeof kindOfCall>
  readonly calls: Waiting[]
  characters: number
}

export class SharedRequests {
  readonly #transport: Transport
  /** The requests that are sent at the end of this turn of the event loop. */
  #batches: Batch[] = []
  #inFlight = 0

  constructor(transport: Transport) {
    this.#transport = transport
  }

  /**
   * @param extra further fields of the call, as JSON that begins with a comma.
   * @throws {SourceError} if the whole request fails.
   */
  send(node: string, call: JobCall, extra: string): Promise<JobReply> {
    const text = `${JSON.stringify(call).slice(0, -1)}${extra}}`
    const batch = this.#batchFor(node, kindOfCall(call), text.length)
    batch.characters += text.length
    return new Promise((resolve, reject) => void batch.calls.push({ text, resolve, reject }))
  }

  #batchFor(node: string, kind: Batch['kind'], characters: number): Batch {
    const batches = this.#batches
    const last = batches.findLast((one) => one.kind === kind && one.node === node)
    const hasRoom =
      last !== undefined &&
      last.calls.length < MAX_CALLS_PER_REQUEST &&
      last.characters + characters <= MAX_SHARED_CHARACTERS
    if (hasRoom && kind !== 'list') return last
    // A lone caller's request leaves as soon as its code has yielded. A process with requests in
    // flight is busy, so it also collects the calls of the other events that are ready.
    if (batches.length === 0) {
      if (this.#inFlight === 0) process.nextTick(this.#flush)
      else setImmediate(this.#flush)
    }
    const batch = { node, kind, calls: [], characters: 0 }
    batches.push(batch)
    return batch
  }

  readonly #flush = (): void => {
    const batches = this.#batches
    this.#batches = []
    const isAlone = this.#inFlight === 0 && batches.length === 1
    for (const { node, kind, calls } of batches) {
      // With one request at a time, nsqd and this process would take turns at being idle. Changes
      // stay together, so that they share a sync.
      if (kind === 'read' && isAlone && calls.length >= MIN_CALLS_TO_SPLIT)
        this.#post(node, kind, calls.splice(0, calls.length >> 1))
      this.#post(node, kind, calls)
    }
  }

  #post(node: string, kind: Batch['kind'], calls: readonly Waiting[]): void {
    let body = `{"calls":[${calls[0]!.text}`
    for (let i = 1; i < calls.length; i++) body += `,${calls[i]!.text}`
    const request = {
      method: 'POST',
      path: CALLS_PATH,
      params: NO_PARAMS,
      body: `${body}]}`,
      workMs: kind === 'list' ? SEARCH_MS : 0,
    } as const
    const fail = (error: unknown): void => {
      this.#inFlight--
      for (const { reject } of calls) reject(error)
    }
    const settle = ({ replies }: Json): void => {
      if (!areReplies(replies, calls.length)) return fail(invalidResponse(node))
      this.#inFlight--
      const again: Waiting[] = []
      for (const [i, reply] of replies.entries()) {
        if (reply.outcome === 'again') again.push(calls[i]!)
        else calls[i]!.resolve(reply)
      }
      if (again.length > 0) this.#post(node, kind, again)
    }
    this.#inFlight++
    this.#transport.request(node, request).then(settle, fail)
  }
}

/** At least one reply must be final, or the calls could be repeated without end. */
function areReplies(replies: unknown, count: number): replies is CallsResponse['replies'] {
  if (!Array.isArray(replies) || replies.length !== count) return false
  const all = replies as readonly ({ readonly outcome?: unknown } | null)[]
  return (
    all.every((one) => OUTCOMES.has(one?.outcome)) && all.some((one) => one!.outcome !== 'again')
  )
}

function invalidResponse(node: string): SourceError {
  const text = `invalid response from ${node}: it does not have one reply for each call`
  return new SourceError(text, node, 200)
}
