// Responds to pings, and relays indirect pings.

import { formatAddress } from '../address.ts'
import type { Endpoint } from '../environment.ts'
import {
  ackBody,
  type IndirectPing,
  nackBody,
  type Ping,
  type Source,
} from '../../wire/messages/bodies.ts'
import type { Prober, ProberContext } from './prober.ts'

/**
 * Go sends its nack after the full timeout, which is too late for the prober and raises the
 * prober's health score.
 */
const NACK_SHARE = 0.8
const NO_PAYLOAD = Buffer.alloc(0)

export type ResponderContext = Pick<
  ProberContext,
  'settings' | 'clock' | 'members' | 'ackHandlers' | 'sender' | 'application'
>

export class Responder {
  readonly #context: ResponderContext
  readonly #prober: Prober

  constructor(context: ResponderContext, prober: Prober) {
    this.#context = context
    this.#prober = prober
  }

  /** Returns false if the ping is for another member. */
  handlePing(ping: Ping, from: Endpoint): boolean {
    const { settings, application } = this.#context
    if (ping.node !== '' && ping.node !== settings.name) return false
    const payload = application.ackPayload()
    this.#reply(ackBody.encode({ payload, seqNo: ping.seqNo }), this.#replyAddress(ping, from))
    return true
  }

  /** Pings only known members, so that this node cannot be used as a reflector. */
  relay(request: IndirectPing, from: Endpoint): void {
    const { settings, clock, members, ackHandlers, sender } = this.#context
    const address = formatAddress(request.target)
    const port = request.port === 0 ? settings.port : request.port
    const target = address === undefined ? undefined : members.at({ address, port })
    if (target === undefined || ackHandlers.isFull) return
    const to = this.#replyAddress(request, from)
    const { seqNo, nack } = request
    const nackTimer = clock.after(NACK_SHARE * settings.probeTimeoutMs, () => {
      if (nack) this.#reply(nackBody.encode({ seqNo }), to)
    })
    const ownSeqNo = ackHandlers.expect(settings.probeTimeoutMs, {
      onAck: () => {
        nackTimer.cancel()
        this.#reply(ackBody.encode({ payload: NO_PAYLOAD, seqNo }), to)
      },
      onTimeout: () => {},
    })
    sender.send(this.#prober.pingFor(request.node, ownSeqNo), target)
  }

  /**
   * The reply address: the source in the message if it is a known member, otherwise the packet's
   * sender.
   */
  #replyAddress({ sourceAddr, sourcePort }: Source, from: Endpoint): Endpoint {
    const address = formatAddress(sourceAddr)
    if (address === undefined || sourcePort === 0) return from
    return this.#context.members.at({ address, port: sourcePort }) ?? from
  }

  /** Gossip is piggybacked only on replies to members, which prevents traffic amplification. */
  #reply(message: Buffer, to: Endpoint): void {
    const { members, sender } = this.#context
    const member = members.at(to)
    if (member === undefined) sender.sendAlone(message, to)
    else sender.send(message, member)
  }
}
