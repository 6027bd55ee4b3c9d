// SWIM's failure detector: a direct ping, then indirect pings and a TCP ping, then suspicion.

import { PROTOCOL_WITH_NACK, PROTOCOL_WITH_TCP_PING } from '../../wire/constants.ts'
import { indirectPingBody, pingBody, suspectBody } from '../../wire/messages/bodies.ts'
import type { Application } from '../application.ts'
import type { Counters } from '../counters.ts'
import type { Clock, Timer } from '../environment.ts'
import type { Awareness } from '../members/awareness.ts'
import type { MemberRecord } from '../members/member.ts'
import type { Members } from '../members/members.ts'
import type { Membership } from '../members/membership.ts'
import type { Settings } from '../settings.ts'
import type { Sender } from '../spreading/sender.ts'
import type { AckHandlers } from './ack-handlers.ts'

export interface ProberContext {
  readonly settings: Settings
  readonly clock: Clock
  readonly members: Members
  readonly membership: Membership
  readonly awareness: Awareness
  readonly ackHandlers: AckHandlers
  readonly sender: Sender
  readonly application: Application
  readonly counters: Counters
  /** Pings a member over TCP. Calls back at most once, and only on an ack. */
  readonly pingByStream: (member: MemberRecord, timeoutMs: number, onResponse: () => void) => void
}

interface Probe {
  readonly target: MemberRecord
  /**
   * The target's incarnation at the start, so that a refutation during the probe overrides its
   * result.
   */
  readonly incarnation: number
  readonly startedAtMs: number
  readonly intervalMs: number
  seqNo: number
  ackTimer: Timer | undefined
  isIndirect: boolean
  nacksExpected: number
  nacks: number
  isAckedOverTcp: boolean
}

export class Prober {
  readonly #context: ProberContext
  #isProbing = false

  constructor(context: ProberContext) {
    this.#context = context
  }

  /**
   * Probes the next member, unless a probe is still running.
   *
   * @param lateMs how long this process was stalled
   */
  probeNext(lateMs: number): void {
    const { members, clock, settings, awareness } = this.#context
    if (this.#isProbing) return
    if (lateMs > settings.probeTimeoutMs) awareness.change(1)
    const target = members.nextToProbe(
      ({ isGone, changedAtMs }) => isGone && clock.now() - changedAtMs > settings.gossipToTheDeadMs,
    )
    if (target !== undefined) this.#begin(target)
  }

  /** Pings a member once, to measure the round-trip time. */
  ping(target: MemberRecord, onResponse: (roundTripMs: number | undefined) => void): void {
    const { ackHandlers, clock, settings, sender } = this.#context
    const startedAtMs = clock.now()
    const seqNo = ackHandlers.expect(settings.probeTimeoutMs, {
      onAck: () => onResponse(clock.now() - startedAtMs),
      onTimeout: () => onResponse(undefined),
    })
    sender.send(this.pingFor(target.name, seqNo), target)
  }

  pingFor(node: string, seqNo: number): Buffer {
    return pingBody.encode({ node, seqNo, ...this.#source() })
  }

  #source(): { sourceAddr: Buffer; sourceNode: string; sourcePort: number } {
    const { addr, name, port } = this.#context.settings
    return { sourceAddr: addr, sourceNode: name, sourcePort: port }
  }

  #begin(target: MemberRecord): void {
    const { awareness, ackHandlers, clock, counters, sender, settings } = this.#context
    this.#isProbing = true
    counters.probes++
    const probe: Probe = {
      target,
      incarnation: target.incarnation,
      startedAtMs: clock.now(),
      intervalMs: settings.probeIntervalMs * (awareness.score + 1),
      seqNo: 0,
      ackTimer: undefined,
      isIndirect: false,
      nacksExpected: 0,
      nacks: 0,
      isAckedOverTcp: false,
    }
    probe.seqNo = ackHandlers.expect(probe.intervalMs, {
      onAck: (payload) => this.#succeed(probe, payload),
      onNack: () => probe.nacks++,
      onTimeout: () => this.#conclude(probe),
    })
    probe.ackTimer = clock.after(settings.probeTimeoutMs, () => this.#probeIndirectly(probe))
    const ping = this.pingFor(target.name, probe.seqNo)
    if (target.state === 'alive') sender.send(ping, target)
    else sender.sendTo(target, [ping, this.#accusation(probe)])
  }

  /**
   * Sent with the ping to a suspected member, so that it can refute at once (Lifeguard's buddy
   * system).
   */
  #accusation({ target, incarnation }: Probe): Buffer {
    return suspectBody.encode({ from: this.#context.settings.name, incarnation, node: target.name })
  }

  #succeed(probe: Probe, payload: Buffer): void {
    const { awareness, application, clock } = this.#context
    this.#end(probe)
    awareness.change(-1)
    if (probe.isIndirect) return
    application.onPing(probe.target.toMember(), clock.now() - probe.startedAtMs, payload)
  }

  #end(probe: Probe): void {
    probe.ackTimer?.cancel()
    this.#isProbing = false
  }

  #probeIndirectly(probe: Probe): void {
    const { members, settings, sender, pingByStream } = this.#context
    if (this.#abandonIfStalled(probe, settings.probeTimeoutMs)) return
    const { target, seqNo } = probe
    probe.isIndirect = true
    const helpers = members.pick(
      settings.indirectChecks,
      (record) => record !== target && record.state === 'alive',
    )
    for (const helper of helpers) {
      const nack = helper.maxProtocol >= PROTOCOL_WITH_NACK
      if (nack) probe.nacksExpected++
      const { name: node, port, addr } = target
      const request = { nack, node, port, seqNo, ...this.#source(), target: addr }
      sender.send(indirectPingBody.encode(request), helper)
    }
    if (!settings.tcpPings || target.maxProtocol < PROTOCOL_WITH_TCP_PING) return
    const leftMs = probe.intervalMs - settings.probeTimeoutMs
    pingByStream(target, leftMs, () => (probe.isAckedOverTcp = true))
  }

  #conclude(probe: Probe): void {
    const { awareness, application, counters, membership, settings } = this.#context
    if (this.#abandonIfStalled(probe, probe.intervalMs)) return
    this.#end(probe)
    const { target, incarnation, nacksExpected, nacks } = probe
    if (probe.isAckedOverTcp) {
      awareness.change(-1)
      const text = `${target.name} responds over TCP but not over UDP; check whether UDP is blocked`
      application.onWarning('UDP_BLOCKED', text)
      return
    }
    counters.failedProbes++
    // Missing nacks suggest that this node is the faulty one.
    awareness.change(nacksExpected > 0 ? Math.max(0, nacksExpected - nacks) : 1)
    membership.suspect({ from: settings.name, incarnation, node: target.name })
  }

  /**
   * If this process was stalled, abandons the probe and raises the local health score instead of
   * suspecting the target.
   */
  #abandonIfStalled(probe: Probe, afterMs: number): boolean {
    const { clock, ackHandlers, awareness, settings } = this.#context
    const lateMs = clock.now() - probe.startedAtMs - afterMs
    if (lateMs <= settings.probeTimeoutMs) return false
    ackHandlers.forget(probe.seqNo)
    this.#end(probe)
    awareness.change(1)
    return true
  }
}
