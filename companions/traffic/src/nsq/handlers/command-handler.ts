// Hot: every command of a client. All bytes are borrowed for the call.

import { MESSAGE_ID_BYTES, readUint32 } from '@tsq/protocol'

import type { Body } from '../body.ts'
import type { CommandName } from '../command-names.ts'
import { readIdentity } from '../identity.ts'
import type { SessionParts } from './session-parts.ts'

/** Turns a client's commands into events. */
export class CommandHandler {
  readonly #session: SessionParts

  constructor(session: SessionParts) {
    this.#session = session
  }

  onIdentify(body: Body, at: number): void {
    const session = this.#session
    session.addCommand('IDENTIFY', '', at)
    if (!session.client.isSure) return session.suspect()
    session.identity = readIdentity(body.source.subarray(body.start, body.end))
    session.client.isStopped = session.identity.requestsLayer && !session.fromClient.hasLayer
    session.events.begin('identify', at).command = 'IDENTIFY'
    session.events.emit()
  }

  /** The secret is never exposed. */
  onAuth(at: number): void {
    const session = this.#session
    session.addCommand('AUTH', '', at)
    if (!session.client.isSure) return session.suspect()
    session.events.begin('auth', at).command = 'AUTH'
    session.events.emit()
  }

  onSub(topic: string, channel: string, at: number): void {
    const session = this.#session
    session.addCommand('SUB', '', at)
    if (!session.client.isSure) return this.#holdSub(topic, channel, at)
    session.topic = topic
    session.channel = channel
    session.events.begin('sub', at).command = 'SUB'
    session.events.emit()
  }

  onPublish(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
    channel = '',
  ): void {
    const session = this.#session
    const position = session.addCommand(command, topic, body.isTimed ? at : Number.NaN)
    if (!session.client.isSure)
      return this.#holdPublish(command, topic, delay, body, beganAt, at, channel)
    const isBatch = command === 'MPUB' || command === 'MPUB_EXT'
    const event = session.events.begin('pub', at)
    event.command = command
    event.topic = topic
    event.channel = channel
    event.beganAt = beganAt
    event.delay = delay
    event.bytes = body.size
    event.count = 1
    if (isBatch) event.count = body.end - body.start < 4 ? 0 : readUint32(body.source, body.start)
    session.account.messages += event.count
    session.events.setBody(body, 0)
    session.events.emit()
    if (position === -1) return
    const { pending } = session.responses
    pending.count[position] = event.count
    pending.bytes[position] = body.size
    pending.tag[position] = event.tag
  }

  onRdy(count: number, at: number): void {
    const session = this.#session
    if (!session.client.isSure) return this.#holdRdy(count, at)
    session.readyCount = count
    const event = session.events.begin('rdy', at)
    event.command = 'RDY'
    event.count = count
    session.events.emit()
  }

  /** @param delay NaN for FIN */
  onFinOrReq(
    command: 'FIN' | 'REQ',
    source: Buffer,
    idAt: number,
    delay: number,
    at: number,
  ): void {
    const session = this.#session
    const position = session.deliveries.table.find(source, idAt)
    if (session.isResyncing && !this.#confirmBy(position, at)) {
      return this.#holdSettlement(command, source, idAt, delay, at)
    }
    const event = session.events.begin(command === 'FIN' ? 'fin' : 'req', at)
    event.command = command
    event.delay = delay
    session.events.setId(source, idAt)
    session.events.describeFlight(position, at)
    if (position !== -1) {
      event.isLate = session.deliveries.hasTimedOut(position)
      session.deliveries.settle(position)
    }
    session.events.emit()
  }

  onTouch(source: Buffer, idAt: number, at: number): void {
    const session = this.#session
    const position = session.deliveries.table.find(source, idAt)
    if (session.isResyncing && !this.#confirmBy(position, at)) {
      return this.#holdSettlement('TOUCH', source, idAt, Number.NaN, at)
    }
    const event = session.events.begin('touch', at)
    event.command = 'TOUCH'
    session.events.setId(source, idAt)
    if (position !== -1) session.deliveries.touch(position, at)
    session.events.describeFlight(position, at)
    session.events.emit()
  }

  onNopOrCls(command: 'NOP' | 'CLS', at: number): void {
    const session = this.#session
    if (command === 'CLS') session.addCommand(command, '', at)
    else if (session.isResyncing && this.#awaitsNop()) {
      session.resync.confirm(at, ({ kind }) => kind === 'heartbeat')
    }
    if (!session.client.isSure) return this.#holdNopOrCls(command, at)
    const event = session.events.begin(command === 'CLS' ? 'cls' : 'nop', at)
    event.command = command
    if (command === 'NOP') {
      event.latency = at - session.heartbeatAt
      session.heartbeatAt = Number.NaN
    }
    session.events.emit()
  }

  /** Confirms the guess if the client refers to a known delivery. Returns whether the client's side is now in sync. */
  #confirmBy(position: number, at: number): boolean {
    const session = this.#session
    const isProof =
      position !== -1 && (session.server.isSure || session.deliveries.isGuessed(position))
    if (isProof) session.resync.confirm(at, ({ flight }) => flight === position)
    return session.client.isSure
  }

  /** Whether the last thing that nsqd sent is a heartbeat. */
  #awaitsNop(): boolean {
    const session = this.#session
    if (session.server.isSure) return !Number.isNaN(session.heartbeatAt)
    return session.server.isBetween && session.resync.backlog.endsWithHeartbeat
  }

  // A guessed command is copied, and handled again once the guess is confirmed. These are separate methods because a
  // closure in a hot method costs an allocation on every call.

  #holdPublish(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
    channel: string,
  ): void {
    const copy = body.clone(this.#session.heldBodyBytes)
    const emit = (): void => this.onPublish(command, topic, delay, copy, beganAt, at, channel)
    this.#session.resync.hold('client', 'publish', at, emit, { bodyBytes: copy.end })
  }

  #holdSub(topic: string, channel: string, at: number): void {
    // Its response would be counted for a publish.
    this.#session.suspect()
    this.#session.resync.hold('client', 'other', at, () => this.onSub(topic, channel, at))
  }

  #holdRdy(count: number, at: number): void {
    this.#session.resync.hold('client', 'other', at, () => this.onRdy(count, at))
  }

  #holdNopOrCls(command: 'NOP' | 'CLS', at: number): void {
    this.#session.resync.hold('client', 'other', at, () => this.onNopOrCls(command, at))
  }

  #holdSettlement(
    command: 'FIN' | 'REQ' | 'TOUCH',
    source: Buffer,
    idAt: number,
    delay: number,
    at: number,
  ): void {
    const id = Buffer.from(source.subarray(idAt, idAt + MESSAGE_ID_BYTES))
    this.#session.resync.hold('client', 'other', at, () => {
      if (command === 'TOUCH') this.onTouch(id, 0, at)
      else this.onFinOrReq(command, id, 0, delay, at)
    })
  }
}
