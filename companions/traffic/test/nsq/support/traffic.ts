// Seeded conversations whose bodies imitate NSQ's own commands and frames.

import { Random } from '@tsq/testing'
import {
  encodeFin,
  encodeFrame,
  encodeMpub,
  encodePub,
  encodeReq,
  encodeResponse,
  encodeTouch,
  type TopicName,
} from '@tsq/protocol'

import type { Step } from './conversation.ts'

const START = 1_795_337_300_000_000
const TOPIC = 'orders' as TopicName

export class Traffic {
  readonly steps: Step[] = []
  readonly #random: Random
  readonly #connection: number
  #at = START

  constructor(seed: number, connection = 1) {
    this.#random = new Random(seed)
    this.#connection = connection
  }

  /** A consumer with up to 20 messages in flight. */
  consume(messages: number): readonly Step[] {
    const random = this.#random
    this.#say('client', Buffer.from('  V2SUB orders ch\nRDY 20\n'))
    this.#say('nsqd', encodeResponse('OK'))
    const inFlight: string[] = []
    let left = messages
    while (left > 0 || inFlight.length > 0) {
      const count = Math.min(left, random.below(21 - inFlight.length))
      const ids = Array.from({ length: count }, () => this.#id())
      left -= count
      inFlight.push(...ids)
      const heartbeat = random.chance(0.1) ? [encodeResponse('_heartbeat_')] : []
      this.#say('nsqd', ...ids.map((id) => this.#message(id, this.#body())), ...heartbeat)
      const responses = inFlight
        .splice(0, random.below(inFlight.length + 1))
        .flatMap((id) => this.#settle(id))
      this.#say('client', ...responses, ...heartbeat.map(() => Buffer.from('NOP\n')))
    }
    return this.steps
  }

  /** @param maxOpen the maximum number of outstanding publishes */
  publish(count: number, maxOpen: number): readonly Step[] {
    const random = this.#random
    this.#say('client', Buffer.from('  V2'))
    let open = 0
    for (let left = count; left > 0 || open > 0;) {
      const sent = Math.min(left, random.between(maxOpen === 1 ? 1 : 0, maxOpen - open))
      left -= sent
      open += sent
      this.#say('client', ...Array.from({ length: sent }, () => this.#publish()))
      const answered = maxOpen === 1 ? open : random.below(open + 1)
      open -= answered
      this.#say('nsqd', ...Array.from({ length: answered }, () => encodeResponse('OK')))
    }
    return this.steps
  }

  /** Cut into segments, as TCP does. */
  #say(side: Step['side'], ...parts: readonly Buffer[]): void {
    const bytes = Buffer.concat(parts)
    const segment = this.#random.pick([1_448, 4_096, 65_483])
    for (let from = 0; from < bytes.length; from += segment) {
      this.#at += this.#random.between(1, 3_000)
      const what = bytes.subarray(from, from + segment)
      this.steps.push({ connection: this.#connection, side, at: this.#at, what })
    }
  }

  #id(): string {
    return this.#random.bytes(8).toString('hex')
  }

  #message(id: string, body: Buffer): Buffer {
    const header = Buffer.alloc(26)
    header.writeBigUInt64BE(BigInt(this.#at) * 1_000n)
    header.writeUInt16BE(1, 8)
    header.write(id, 10, 'latin1')
    return encodeFrame(2, Buffer.concat([header, body]))
  }

  #settle(id: string): Buffer[] {
    const touches = this.#random.chance(0.1) ? [encodeTouch(id)] : []
    return [...touches, this.#random.chance(0.1) ? encodeReq(id, 100) : encodeFin(id)]
  }

  #publish(): Buffer {
    const random = this.#random
    if (random.chance(0.7)) return encodePub(TOPIC, this.#body())
    return encodeMpub(
      TOPIC,
      Array.from({ length: random.between(1, 20) }, () => this.#body()),
    )
  }

  /** Often a forgery: whole commands or frames. */
  #body(): Buffer {
    const random = this.#random
    const forgeries: readonly (() => Buffer)[] = [
      () => encodePub(TOPIC, random.bytes(random.below(20))),
      () => encodeFin(this.#id()),
      () => Buffer.from('NOP\n'),
      () => Buffer.from(`SUB ${random.pick(['forged', 'other'])} ch\n`),
      () => encodeResponse(random.pick(['OK', '_heartbeat_'])),
      () => this.#message(this.#id(), random.bytes(random.below(20))),
      () => Buffer.from('\n'),
    ]
    if (random.chance(0.3)) return random.bytes(random.between(1, 300))
    const forge = random.pick(forgeries)
    const isMixed = random.chance(0.5)
    const count = random.pick([1, 3, 30, 300])
    return Buffer.concat(
      Array.from({ length: count }, () => (isMixed ? random.pick(forgeries) : forge)()),
    )
  }
}
