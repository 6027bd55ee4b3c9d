// Helpers for tests of producers and pools.

import { homeOf } from '@tsq/protocol'
import { NsqError } from '../../src/errors.ts'
import type { ProducerPool } from '../../src/producer/producer-pool.ts'
import { FakeNsqd, type FakeOptions, type FakeSession } from './fake-nsqd.ts'

export const QUICK = { reconnectMinMs: 5, reconnectMaxMs: 20 }

/** A fake nsqd that supports headers, and records the bodies that it accepts. */
export class Node implements AsyncDisposable {
  /** Without their headers, in order of arrival. */
  readonly stored: string[] = []
  /** Returns the error frame for a publish that is to be refused. */
  refuse: ((bodies: string[]) => string | undefined) | undefined
  /** While set, the handshakes of new connections wait for {@link release}. */
  holdsHandshakes = false
  /** While set, the responses to publishes wait for {@link release}. */
  holdsResponses = false
  fake!: FakeNsqd
  readonly #held: (() => void)[] = []
  readonly #refused = new WeakSet<FakeSession>()

  static async start(): Promise<Node> {
    const node = new Node()
    node.fake = await FakeNsqd.start(node.#options())
    return node
  }

  get address(): string {
    return this.fake.address
  }

  async restart(): Promise<void> {
    await this.fake.close()
    const listen = { port: this.fake.port, host: '127.0.0.1' }
    this.fake = await FakeNsqd.start({ ...this.#options(), listen })
  }

  release(): void {
    this.holdsHandshakes = this.holdsResponses = false
    for (const respond of this.#held.splice(0)) respond()
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.fake.close()
  }

  #options(): FakeOptions {
    return {
      onCommand: ({ name, bodies }, session) => {
        if (name === 'IDENTIFY') {
          this.#respond(this.holdsHandshakes, () => session.respond('{"extend_support":true}'))
        } else if (name.includes('PUB') && !this.#refused.has(session)) {
          const start = (body: Buffer): number =>
            name.endsWith('_EXT') ? 2 + body.readUInt16BE(0) : 0
          const texts = bodies.map((body) => body.toString('utf8', start(body)))
          this.#onPublish(texts, session)
        }
        return true
      },
    }
  }

  #onPublish(bodies: string[], session: FakeSession): void {
    const refusal = this.refuse?.(bodies)
    if (refusal === undefined) this.stored.push(...bodies)
    else this.#refused.add(session)
    this.#respond(this.holdsResponses, () => {
      if (refusal === undefined) session.ok()
      else session.error(refusal)
    })
  }

  #respond(isHeld: boolean, respond: () => void): void {
    if (isHeld) this.#held.push(respond)
    else respond()
  }
}

/** A key that belongs to `owner` while all nodes are up. */
export function keyOf(owner: Node, all: readonly Node[], prefix = 'key'): string {
  for (let i = 0; ; i++) if (homeOf(`${prefix}-${i}`, all) === owner) return `${prefix}-${i}`
}

export function connectedCount(pool: ProducerPool): number {
  return pool.nodes.filter(({ isConnected }) => isConnected).length
}

function codeOf(error: unknown): string {
  return error instanceof NsqError ? error.code : String(error)
}

/** `ok`, or the error's code. */
export function codesOf(promises: readonly Promise<unknown>[]): Promise<string[]> {
  return Promise.all(promises.map((promise) => promise.then(() => 'ok', codeOf)))
}
