// Hot: the publishes on one connection. nsqd responds to commands in order, so each response
// belongs to the oldest command. Every publish that enters the pipeline is handed back exactly
// once, either with a result or as unread by nsqd.

import { encodeNop } from '@tsq/protocol'
import type { Connection, ConnectionHandler } from '../connection/connection.ts'
import {
  ConnectionError,
  OutcomeUnknownError,
  PeerError,
  type NsqError,
  type ServerError,
} from '../errors.ts'
import { Fifo } from '../fifo.ts'
import { Batcher } from './batcher.ts'
import { headOf } from './heads.ts'
import { NumberedBatches } from './numbered-batches.ts'
import type { Load } from './pending.ts'
import type { ProducerSettings } from './producer-options.ts'
import type { Publish } from './publish.ts'
import { Rounds } from './rounds.ts'
import { idTakenErrorOf } from './taken-ids.ts'

const NOP = encodeNop()
/**
 * The codes with which nsqd rejects an MPUB for its size or for one of its messages, before storing
 * any.
 */
const INVALID_BATCH_CODES: ReadonlySet<string> = new Set(['E_BAD_MESSAGE', 'E_BAD_BODY'])
/**
 * The codes with which a publish can fail although nsqd has stored later publishes. That happens
 * when the failed publish waited for NATS and the later ones did not.
 */
const LATE_FAILURE_CODES: ReadonlySet<string> = new Set([
  'E_PUB_FAILED',
  'E_MPUB_FAILED',
  'E_DPUB_FAILED',
])

/**
 * Why a connection closed. `refusal`: nsqd closed it after refusing a publish. `pause`: it was
 * dropped while this process was paused. `silence`: nsqd stopped sending heartbeats.
 */
export type CloseReason = 'refusal' | 'pause' | 'silence' | 'other'

export interface PipelineEvents {
  /** Called with the result of a publish. `error` is undefined if nsqd responded `OK`. */
  onResult(publish: Publish, error: Error | undefined): void
  /** nsqd has not processed the publish, so it can be sent again. */
  onUnread(publish: Publish): void
  /** An error frame that is not the response to a publish. */
  onError(error: ServerError): void
  /** Whether to drop the connection to an nsqd that has sent no fast heartbeat for `silentMs`. */
  isLost(silentMs: number): boolean
  /** Called after all publishes have been handed back. */
  onClose(error: NsqError | undefined, reason: CloseReason): void
}

/** One publish, or those that were combined into one MPUB. */
type Command = Publish | Publish[]

export class Pipeline implements ConnectionHandler, Load {
  readonly connection: Connection
  messages = 0
  bytes = 0
  readonly #address: string
  readonly #options: ProducerSettings
  readonly #events: PipelineEvents
  readonly #batcher: Batcher | undefined
  /** Undefined unless nsqd takes numbered batches. */
  #numbered: NumberedBatches | undefined
  /** The last command, if later publishes to its topic may join it or begin a batch after it. */
  #joinable: Command | undefined
  readonly #commands = new Fifo<Command>()
  /** How many of the last commands have not left the command buffer. */
  #unflushed = 0
  /** Created at the first response for a partitioned topic. */
  #rounds: Rounds | undefined
  #isRefused = false
  /**
   * Set after a publish has failed, while the responses to later publishes are still read. Holds
   * the first error and the failed commands. The commands are handed back together when the
   * connection closes, so that their retries keep their order.
   */
  #failed: { readonly error: ServerError; readonly commands: Command[] } | undefined
  /**
   * An `E_UNDECLARED` from nsqd, which fails no publish. Every unanswered publish is sent again in
   * its order, until the topic is declared or the queue timeout passes.
   */
  #undeclared: ServerError | undefined
  #isSilent = false
  #closeCause: Error | undefined
  /** The oldest command at the last tick, and how long it has been the oldest. */
  #oldest: Command | undefined
  #oldestMs = 0
  /**
   * Set after a pause of this process, until it is known whether the connection is still open.
   * Nothing is written meanwhile, because a publish written to a dead connection has an unknown
   * outcome.
   */
  #hold: { isStale: boolean; ticks: number; immediate: NodeJS.Immediate | undefined } | undefined
  #isEndingHold = false

  constructor(connection: Connection, options: ProducerSettings, events: PipelineEvents) {
    this.connection = connection
    this.#address = connection.address.key
    this.#options = options
    this.#events = events
    this.#batcher =
      options.batchMaxMessages > 1
        ? new Batcher(options, (members) => this.#writeBatch(members))
        : undefined
  }

  send(publish: Publish): void {
    this.messages += publish.messages
    this.bytes += publish.bodyBytes
    if (this.#batcher !== undefined) this.#batcher.add(publish)
    else if (this.#isWritable(publish) && !this.#join(publish)) this.#write(publish)
  }

  ping(): void {
    this.connection.commandBuffer.bytes(NOP)
  }

  /**
   * Writes the batches that are still being collected, and the publishes that are held for the next
   * round.
   */
  flush(): void {
    this.#batcher?.flush()
    this.#rounds?.release()
  }

  /**
   * Closes the connection. Publishes that were sent and have no response fail with an unknown
   * outcome, and `cause` explains why.
   */
  close(cause?: Error): void {
    this.#closeCause = cause
    this.connection.destroy()
  }

  // --- writing

  /**
   * Whether the publish can be written. If it was aborted, or this nsqd cannot accept it, it is
   * handed back.
   */
  #isWritable(publish: Publish): boolean {
    if (publish.isSettled) {
      this.#handBackUnread(publish)
      return false
    }
    const problem = publish.problemAt(this.connection.commandBuffer, this.#address)
    if (problem !== undefined) this.#handBack(publish, problem)
    return problem === undefined
  }

  #batches(): NumberedBatches | undefined {
    const { server, commandBuffer } = this.connection
    if (server?.numberedBatches !== true) return undefined
    return (this.#numbered ??= new NumberedBatches(commandBuffer))
  }

  /**
   * Writes a single publish in a numbered batch, if it directly follows an unsent one to its topic.
   * The first of such a run stays a command of its own, so a lone publish is never a batch.
   */
  #join(publish: Publish): boolean {
    const last = this.#joinable
    if (!publish.mayJoin || last === undefined || topicOf(last) !== publish.topic) return false
    const batches = this.#batches()
    if (batches === undefined) return false
    if (Array.isArray(last) && batches.add(last, publish)) return true
    const members = [publish]
    if (!batches.write(members)) return false
    this.#onWritten(members, hasSignal(publish))
    return true
  }

  #write(publish: Publish): void {
    const isMany = !(publish.bodies instanceof Uint8Array)
    if (!isMany || this.#batches()?.write([publish]) !== true)
      publish.write(this.connection.commandBuffer)
    this.#onWritten(publish, hasSignal(publish))
  }

  #onWritten(command: Command, isAbortable: boolean): void {
    const { topic, mayJoin } = firstOf(command)
    this.#rounds?.onWrite(topic, this.#unflushed === 0, isAbortable)
    this.#commands.push(command)
    this.#unflushed++
    this.#joinable = mayJoin ? command : undefined
  }

  #writeBatch(collected: Publish[]): void {
    const members = collected.filter((publish) => this.#isWritable(publish))
    const [first] = members
    if (first === undefined) return
    if (members.length === 1) {
      this.#write(first)
      return
    }
    if (this.#batches()?.write(members) === true) {
      this.#onWritten(members, members.some(hasSignal))
      return
    }
    const { commandBuffer } = this.connection
    const idBytes = first.needsIds ? members.map((one) => one.takeIds(commandBuffer)) : []
    const hasIds = idBytes.some((bytes) => bytes > 0)
    if (hasIds && idBytes.includes(0)) {
      for (const member of members) this.#write(member)
      return
    }
    const bodyBytes = members.reduce((sum, one, i) => sum + one.bodyBytes + (idBytes[i] ?? 0), 0)
    if (hasIds) {
      commandBuffer.beginBatch(headOf('MPUB_EXT', first.topic), members.length, bodyBytes)
      for (const member of members) member.writeWithIds(commandBuffer)
    } else {
      const bodies = members.map((one) => one.bodies as Uint8Array)
      commandBuffer.withBodies(headOf('MPUB', first.topic), bodies, bodyBytes)
    }
    this.#onWritten(members, members.some(hasSignal))
  }

  mayFlush(): boolean {
    if (this.#hold !== undefined || this.#failed !== undefined) return false
    if (this.#rounds?.holds(this, this.#commands.length > this.#unflushed) === true) return false
    this.#unflushed = 0
    this.#joinable = undefined
    return true
  }

  // --- responses

  onOk(): void {
    const command = this.#commands.shift()
    if (command === undefined) {
      this.#unexpected('OK')
      return
    }
    if (this.connection.partitionTag === undefined) this.#rounds?.onResponse(undefined)
    else {
      this.#rounds ??= new Rounds(() => this.connection.commandBuffer.flush())
      this.#rounds.onResponse(topicOf(command))
    }
    this.#handBack(command, undefined)
    if (this.#hold !== undefined && this.#hold.immediate === undefined) this.#endHold(false)
  }

  onReceipt(id: string): void {
    const command = this.#commands.peek()
    if (command !== undefined && !Array.isArray(command)) command.messageId = id
    this.onOk()
  }

  /**
   * Handles an error frame, and returns whether to keep reading. After a failed publish, later
   * publishes to other topics may still get their `OK`. Sending those again would duplicate them.
   */
  onServerError(error: ServerError): boolean {
    if (error.serverCode === 'E_ID_TAKEN') return this.#onTaken(error)
    if (this.#failed === undefined && !this.#mayBeFollowedByOk(error)) {
      this.#onLastError(error)
      return false
    }
    this.#isRefused = true
    this.#failed ??= { error, commands: [] }
    const command = this.#commands.shift()
    if (command !== undefined) this.#failed.commands.push(command)
    return true
  }

  /** A taken id is the result of one command. The connection stays open, and the later commands get their own. */
  #onTaken(error: ServerError): boolean {
    const command = this.#commands.peek()
    // Only publishes without an id of the caller's share a command.
    const isSingle = command !== undefined && !Array.isArray(command)
    const refusal = isSingle ? idTakenErrorOf(command, error) : undefined
    if (refusal === undefined) {
      this.#unexpected(error.serverText)
      return false
    }
    this.#commands.shift()
    this.#rounds?.onResponse(undefined)
    this.#handBack(command!, refusal)
    if (this.#hold !== undefined && this.#hold.immediate === undefined) this.#endHold(false)
    return true
  }

  #mayBeFollowedByOk({ serverCode }: ServerError): boolean {
    if (!LATE_FAILURE_CODES.has(serverCode)) return false
    const commands = this.#commands
    for (let i = 1; i < commands.length - this.#unflushed; i++)
      if (topicOf(commands.peek(i)!) !== topicOf(commands.peek()!)) return true
    return false
  }

  #onLastError(error: ServerError): void {
    // `E_STALLED` is not the response to a publish. nsqd has answered every command that it read,
    // so all remaining commands can be sent again.
    if (error.serverCode === 'E_STALLED') {
      this.#isRefused = true
      return
    }
    if (error.serverCode === 'E_UNDECLARED' && this.#options.declaredOnly === 'all') {
      this.#undeclared = error
      this.#events.onError(error)
      return
    }
    const command = this.#commands.shift()
    if (command === undefined) {
      this.#events.onError(error)
      return
    }
    this.#isRefused = error.fatal
    if (Array.isArray(command) && error.fatal && INVALID_BATCH_CODES.has(error.serverCode)) {
      // nsqd does not say which message of the batch is invalid. Send the messages one by one, so
      // that only the invalid one fails.
      for (const member of command) member.isBatchable = false
      this.#handBackUnread(command, true)
    } else {
      this.#handBackRefused(command, error)
    }
  }

  /** The program did not ask for joined publishes to share a result. They are sent again, each alone. */
  #handBackRefused(command: Command, error: ServerError): void {
    if (Array.isArray(command) && this.#batcher === undefined) this.#handBackUnread(command, true)
    else this.#handBack(command, error)
  }

  onCloseWait(): void {
    this.#unexpected('CLOSE_WAIT')
  }

  onMessage(): void {
    this.#unexpected('a message')
  }

  onHeartbeat(): void {}

  #unexpected(what: string): void {
    const address = this.#address
    this.connection.destroy(new PeerError(`${address} unexpectedly sent ${what}`, { address }))
  }

  #handBack(command: Command, error: Error | undefined): void {
    if (Array.isArray(command)) {
      for (const member of command) this.#handBack(member, error)
      return
    }
    this.messages -= command.messages
    this.bytes -= command.bodyBytes
    this.#events.onResult(command, error)
  }

  /**
   * Returns publishes that nsqd has not stored to the send queue.
   *
   * @param isProgress whether nsqd has responded, in which case their queue timeout starts again.
   */
  #handBackUnread(command: Command, isProgress = false): void {
    for (const publish of [command].flat()) {
      this.messages -= publish.messages
      this.bytes -= publish.bodyBytes
      if (isProgress) publish.waitedMs = 0
      this.#events.onUnread(publish)
    }
  }

  // --- time

  onWatch(elapsedMs: number): void {
    const oldest = this.#commands.peek()
    const isStuck = oldest !== undefined && oldest === this.#oldest
    this.#oldest = oldest
    this.#oldestMs = isStuck ? this.#oldestMs + elapsedMs : 0
    const address = this.#address
    const { responseTimeoutMs } = this.#options
    const { silentMs } = this.connection
    if (this.#hold !== undefined) {
      if (++this.#hold.ticks > 1) this.#endHold(isStuck)
    } else if (silentMs !== undefined && this.#events.isLost(silentMs)) {
      this.#isSilent = true
      const text = `${address} sent no heartbeat for ${silentMs} ms`
      this.connection.reset(new ConnectionError('ERR_READ_TIMEOUT', text, { address }))
    } else if (this.#oldestMs >= responseTimeoutMs) {
      const text = `${address} did not acknowledge a publish within ${responseTimeoutMs} ms`
      this.connection.destroy(new ConnectionError('ERR_RESPONSE_TIMEOUT', text, { address }))
    }
  }

  /**
   * Called after this process was paused. Holds back writes until the socket has been read, which
   * shows whether nsqd closed the connection during the pause.
   */
  onPause(isStale: boolean): void {
    // Do not start a new hold while ending one. Otherwise a program that blocks in every turn of
    // the event loop would never write.
    if (this.#isEndingHold && !isStale) return
    const hold = (this.#hold ??= { isStale, ticks: 0, immediate: undefined })
    hold.isStale ||= isStale
    // The event loop polls for I/O between two immediates.
    hold.immediate ??= setImmediate(() => {
      hold.immediate = setImmediate(() => {
        hold.immediate = undefined
        this.#endHold(false)
      })
    })
  }

  /**
   * Resumes writing after a pause. A stale connection may have been dropped without notice, so it
   * is replaced instead, once the outstanding responses have arrived.
   *
   * @param isStuck whether those responses have stopped arriving.
   */
  #endHold(isStuck: boolean): void {
    if (this.#hold?.isStale === true) {
      if (isStuck || this.#commands.length <= this.#unflushed) this.close()
      return
    }
    this.#clearHold()
    this.#isEndingHold = true
    this.connection.commandBuffer.flush()
    this.#isEndingHold = false
  }

  #clearHold(): void {
    if (this.#hold?.immediate !== undefined) clearImmediate(this.#hold.immediate)
    this.#hold = undefined
  }

  onClose(error: NsqError | undefined): void {
    const isPause = this.#hold !== undefined || this.connection.followsPause
    this.#clearHold()
    this.#rounds?.stop()
    const details = { address: this.#address, cause: error ?? this.#closeCause }
    const failed = this.#failed
    for (const [i, command] of failed?.commands.entries() ?? []) {
      if (i === 0) this.#handBackRefused(command, failed!.error)
      else this.#handBackUnread(command, true)
    }
    const commands = this.#commands
    for (let next = commands.shift(); next !== undefined; next = commands.shift()) {
      // A command can safely be sent again if it never left the buffer, or if it followed a refused
      // command, at which nsqd stops reading.
      const isUnread =
        this.#isRefused || this.#undeclared !== undefined || commands.length < this.#unflushed
      if (isUnread) this.#handBackUnread(next, this.#isRefused)
      else this.#handBack(next, new OutcomeUnknownError(details))
    }
    this.#handBackUnread(this.#batcher?.take() ?? [])
    let reason: CloseReason = isPause ? 'pause' : 'other'
    if (this.#isSilent) reason = 'silence'
    this.#events.onClose(
      this.#undeclared ?? failed?.error ?? error,
      this.#isRefused ? 'refusal' : reason,
    )
  }
}

function firstOf(command: Command): Publish {
  return Array.isArray(command) ? command[0]! : command
}

function topicOf(command: Command): string {
  return firstOf(command).topic
}

function hasSignal(publish: Publish): boolean {
  return publish.stopListening !== undefined
}
