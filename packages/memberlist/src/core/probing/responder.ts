// Answers pings, and pings members for others who can't reach them.

import { formatAddress } from '../address.ts'
import type { Endpoint } from '../environment.ts'
import {
  ackBody,
  type IndirectPing,
  nackBody,
  type Ping,
  type Source,
} from '../../wire/messages/bodies.ts'
import type { Prober, ProberParts } from './prober.ts'

/** Go says no after the whole timeout, which is too late for the one who asked and makes it blame itself. */
const NACK_SHARE = 0.8
const NO_PAYLOAD = Buffer.alloc(0)

export type ResponderParts = Pick<
  ProberParts,
  'settings' | 'clock' | 'members' | 'answers' | 'sender' | 'application'
>

export class Responder {
  readonly #parts: ResponderParts
  readonly #prober: Prober

  constructor(parts: ResponderParts, prober: Prober) {
    this.#parts = parts
    this.#prober = prober
  }

  /** Returns false if the ping is for another member. */
  answer(ping: Ping, from: Endpoint): boolean {
    const { settings, application } = this.#parts
    if (ping.node !== '' && ping.node !== settings.name) return false
    const payload = application.ackPayload()
    this.#reply(ackBody.encode({ payload, seqNo: ping.seqNo }), this.#addressee(ping, from))
    return true
  }

  /** Pings only members, so that nobody can aim our packets at others. */
  relay(request: IndirectPing, from: Endpoint): void {
    const { settings, clock, members, answers, sender } = this.#parts
    const address = formatAddress(request.target)
    const port = request.port === 0 ? settings.port : request.port
    const target = address === undefined ? undefined : members.at({ address, port })
    if (target === undefined || answers.isFull) return
    const to = this.#addressee(request, from)
    const { seqNo, nack } = request
    const refusal = clock.after(NACK_SHARE * settings.probeTimeoutMs, () => {
      if (nack) this.#reply(nackBody.encode({ seqNo }), to)
    })
    const ownSeqNo = answers.expect(settings.probeTimeoutMs, {
      onAck: () => {
        refusal.cancel()
        this.#reply(ackBody.encode({ payload: NO_PAYLOAD, seqNo }), to)
      },
      onTimeout: () => {},
    })
    sender.send(this.#prober.pingFor(request.node, ownSeqNo), target)
  }

  /** Where an answer goes: the address that the sender names if it is a member's, else where the packet came from. */
  #addressee({ sourceAddr, sourcePort }: Source, from: Endpoint): Endpoint {
    const address = formatAddress(sourceAddr)
    if (address === undefined || sourcePort === 0) return from
    return this.#parts.members.at({ address, port: sourcePort }) ?? from
  }

  /** Only members are told news beside an answer; a stranger gets no more than it sent. */
  #reply(message: Buffer, to: Endpoint): void {
    const { members, sender } = this.#parts
    if (members.at(to) === undefined) sender.sendAlone(message, to)
    else sender.send(message, to)
  }
}
