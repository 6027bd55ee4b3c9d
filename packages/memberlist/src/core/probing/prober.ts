// Finds out whether members live: a ping, then pings by others and one over TCP, then suspicion.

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
import type { Answers } from './answers.ts'

export interface ProberParts {
  readonly settings: Settings
  readonly clock: Clock
  readonly members: Members
  readonly membership: Membership
  readonly awareness: Awareness
  readonly answers: Answers
  readonly sender: Sender
  readonly application: Application
  readonly counters: Counters
  /** Pings a member over TCP. Calls back at most once, and only if it answers. */
  readonly pingByStream: (member: MemberRecord, timeoutMs: number, onAnswer: () => void) => void
}

interface Probe {
  readonly target: MemberRecord
  /** As it was when the probe began; what it says meanwhile counts more. */
  readonly incarnation: number
  readonly startedAtMs: number
  readonly intervalMs: number
  seqNo: number
  patience: Timer | undefined
  isIndirect: boolean
  nacksExpected: number
  nacks: number
  isAnsweredByStream: boolean
}

export class Prober {
  readonly #parts: ProberParts
  #isProbing = false

  constructor(parts: ProberParts) {
    this.#parts = parts
  }

  /**
   * Probes the next member, unless the last probe still waits.
   *
   * @param lateMs how long this process stood still
   */
  probeNext(lateMs: number): void {
    const { members, clock, settings, awareness } = this.#parts
    if (this.#isProbing) return
    if (lateMs > settings.probeTimeoutMs) awareness.change(1)
    const target = members.nextToProbe(
      ({ isGone, changedAtMs }) => isGone && clock.now() - changedAtMs > settings.gossipToTheDeadMs,
    )
    if (target !== undefined) this.#begin(target)
  }

  /** Pings a member once, for its round trip. */
  ping(target: MemberRecord, onAnswer: (roundTripMs: number | undefined) => void): void {
    const { answers, clock, settings, sender } = this.#parts
    const startedAtMs = clock.now()
    const seqNo = answers.expect(settings.probeTimeoutMs, {
      onAck: () => onAnswer(clock.now() - startedAtMs),
      onTimeout: () => onAnswer(undefined),
    })
    sender.send(this.pingFor(target.name, seqNo), target)
  }

  pingFor(node: string, seqNo: number): Buffer {
    return pingBody.encode({ node, seqNo, ...this.#source() })
  }

  #source(): { sourceAddr: Buffer; sourceNode: string; sourcePort: number } {
    const { addr, name, port } = this.#parts.settings
    return { sourceAddr: addr, sourceNode: name, sourcePort: port }
  }

  #begin(target: MemberRecord): void {
    const { awareness, answers, clock, counters, sender, settings } = this.#parts
    this.#isProbing = true
    counters.probes++
    const probe: Probe = {
      target,
      incarnation: target.incarnation,
      startedAtMs: clock.now(),
      intervalMs: settings.probeIntervalMs * (awareness.score + 1),
      seqNo: 0,
      patience: undefined,
      isIndirect: false,
      nacksExpected: 0,
      nacks: 0,
      isAnsweredByStream: false,
    }
    probe.seqNo = answers.expect(probe.intervalMs, {
      onAck: (payload) => this.#succeed(probe, payload),
      onNack: () => probe.nacks++,
      onTimeout: () => this.#conclude(probe),
    })
    probe.patience = clock.after(settings.probeTimeoutMs, () => this.#askOthers(probe))
    const ping = this.pingFor(target.name, probe.seqNo)
    if (target.state === 'alive') sender.send(ping, target)
    else sender.sendTo(target, [ping, this.#accusation(probe)])
  }

  /** A suspected member hears of it with the ping, so that it can object at once. */
  #accusation({ target, incarnation }: Probe): Buffer {
    return suspectBody.encode({ from: this.#parts.settings.name, incarnation, node: target.name })
  }

  #succeed(probe: Probe, payload: Buffer): void {
    const { awareness, application, clock } = this.#parts
    this.#end(probe)
    awareness.change(-1)
    if (probe.isIndirect) return
    application.onPing(probe.target.toMember(), clock.now() - probe.startedAtMs, payload)
  }

  #end(probe: Probe): void {
    probe.patience?.cancel()
    this.#isProbing = false
  }

  #askOthers(probe: Probe): void {
    const { members, settings, sender, pingByStream } = this.#parts
    if (this.#wasStopped(probe, settings.probeTimeoutMs)) return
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
    pingByStream(target, leftMs, () => (probe.isAnsweredByStream = true))
  }

  #conclude(probe: Probe): void {
    const { awareness, application, counters, membership, settings } = this.#parts
    if (this.#wasStopped(probe, probe.intervalMs)) return
    this.#end(probe)
    const { target, incarnation, nacksExpected, nacks } = probe
    if (probe.isAnsweredByStream) {
      awareness.change(-1)
      const text = `${target.name} responds over TCP but not over UDP; check whether UDP is blocked`
      application.onWarning('UDP_BLOCKED', text)
      return
    }
    counters.failedProbes++
    // Helpers that say nothing at all mean that the fault may be here.
    awareness.change(nacksExpected > 0 ? Math.max(0, nacksExpected - nacks) : 1)
    membership.suspect({ from: settings.name, incarnation, node: target.name })
  }

  /** Gives up a probe whose answers were missed because this process stood still. It blames itself. */
  #wasStopped(probe: Probe, afterMs: number): boolean {
    const { clock, answers, awareness, settings } = this.#parts
    const lateMs = clock.now() - probe.startedAtMs - afterMs
    if (lateMs <= settings.probeTimeoutMs) return false
    answers.forget(probe.seqNo)
    this.#end(probe)
    awareness.change(1)
    return true
  }
}
