// A caller and a worker of the queue `q`, over HTTP. Like the libraries, they repeat what nsqd could not tell.

import assert from 'node:assert/strict'

import type { JobAnswer, JobChange, JobReply, JobView, WatchResponse } from '@tsq/protocol'
import type { Timeline } from '@tsq/testing/simulation'

import { QUEUE } from '../changes/world.ts'

/** Longer than any failover. */
export const LIMIT_MS = 120_000
const REQUEST_MS = 12_000
const RETRY_MS = 250
const NAMES = { topic: 'q', channel: 'c' }

/** Sends a request without letting time pass. A node that is dead never responds. */
export type Send = (line: string, body?: object) => Promise<{ status: number; body: object }>

export interface Received {
  readonly token: string
  readonly headers: Readonly<Record<string, string>>
}

interface TokenResult {
  readonly outcome: string
  readonly stop?: boolean
}

export class Client {
  readonly #timeline: Timeline
  readonly #send: Send

  constructor(timeline: Timeline, send: Send) {
    this.#timeline = timeline
    this.#send = send
  }

  /** Resolves to undefined unless the status is 200. Lets no time pass. */
  async request<Body>(line: string, body?: object): Promise<Body | undefined> {
    const response = await Promise.race([this.#send(line, body), this.#sleep(REQUEST_MS)])
    return response?.status === 200 ? (response.body as Body) : undefined
  }

  #sleep(ms: number): Promise<undefined> {
    return new Promise((resolve) => this.#timeline.after(ms, () => resolve(undefined)))
  }

  /** Lets time pass until `attempt` has a result. */
  #repeat<T>(what: string, attempt: () => Promise<T | undefined>): Promise<T> {
    const endMs = this.#timeline.now + LIMIT_MS
    const run = async (): Promise<T> => {
      for (; ; await this.#sleep(RETRY_MS)) {
        const result = await attempt()
        if (result !== undefined) return result
        assert.ok(this.#timeline.now < endMs, `${what} keeps failing`)
      }
    }
    return this.#timeline.wait(run(), 2 * LIMIT_MS)
  }

  must<Body>(line: string, body?: object): Promise<Body> {
    return this.#repeat(line, () => this.request<Body>(line, body))
  }

  /** Makes one attempt, and lets no time pass. */
  async attempt(call: object): Promise<JobReply | undefined> {
    const calls = [{ ...NAMES, ...call }]
    return (await this.request<{ replies: JobReply[] }>('POST /calls', { calls }))?.replies[0]
  }

  call(call: object): Promise<JobAnswer> {
    return this.#repeat(JSON.stringify(call), async () => {
      const reply = await this.attempt(call)
      return reply !== undefined && ('result' in reply || 'counts' in reply) ? reply : undefined
    })
  }

  async find(id: string): Promise<JobView | undefined> {
    return (await this.call({ op: 'find', id, max_bytes: 100 })).job
  }

  /**
   * Resolves to a job's result as JSON, or to the reason why it has none. Lets no time pass, and
   * never resolves if nsqd cannot tell within {@link LIMIT_MS}.
   */
  async result(id: string): Promise<string> {
    const endMs = this.#timeline.now + 2 * LIMIT_MS
    let watcher: string | undefined
    while (this.#timeline.now < endMs) {
      const watch = watcher === undefined ? [{ key: 1, ...NAMES, id, for: 'result' }] : []
      const request = { watcher, watch, wait_ms: 5_000 }
      const response: WatchResponse | undefined = await this.request('POST /watch', request)
      const update = response?.updates[0]
      if (update?.outcome === 'ended') return answerIn(update)
      if (update?.outcome === 'refused') return update.code
      watcher = update === undefined ? response?.watcher : undefined
      if (watcher === undefined) await this.#sleep(RETRY_MS)
    }
    return 'no answer'
  }

  /** Lets time pass until a wait has ended. */
  answerOf(result: Promise<string>): Promise<string> {
    return this.#timeline.wait(result, 3 * LIMIT_MS)
  }

  async receive(lease = '10m', queue = QUEUE): Promise<Received[]> {
    const line = `POST /receive?${queue}&max=10&wait=2s&lease=${lease}`
    return (await this.must<{ messages: Received[] }>(line)).messages
  }

  /** Finishes the jobs that can run, each with this result. Returns their ids. */
  async work(result: string, queue = QUEUE): Promise<string[]> {
    const jobs = await this.receive('10m', queue)
    for (const { token } of jobs) await this.respond('finish', token, { result_json: result })
    return jobs.map(({ headers }) => headers['##id']!)
  }

  async respond(action: string, token: string, report?: object): Promise<TokenResult> {
    const body = { tokens: [report === undefined ? token : { token, ...report }] }
    return (await this.must<{ results: TokenResult[] }>(`POST /${action}`, body)).results[0]!
  }
}

function answerIn({ job, failure }: JobChange): string {
  return failure?.reason ?? job!.result_json!
}
