import type { Message } from './message.ts'
import type { ExpectedMessage } from './expected-message.ts'
import type { ChannelModel } from './topics.ts'

/** A command, encoded and in structured form. */
export type Command =
  | { readonly name: 'IDENTIFY'; readonly bytes: Buffer; readonly takesHeaders: boolean }
  | { readonly name: 'NOP' | 'CLS'; readonly bytes: Buffer }
  | { readonly name: 'PUB'; readonly bytes: Buffer; readonly messages: readonly Message[] }
  | {
      readonly name: 'SUB'
      readonly bytes: Buffer
      readonly topic: string
      readonly channel: string
      readonly msgTimeoutMs: number
    }
  | { readonly name: 'RDY'; readonly bytes: Buffer; readonly count: number }
  | {
      readonly name: 'FIN' | 'REQ' | 'TOUCH'
      readonly bytes: Buffer
      readonly id: string
      readonly delayMs: number
    }

/** The messages of one publish command. */
export interface Publish {
  readonly messages: readonly Message[]
  /** Whether nsqd must refuse them, since a channel is full; undefined if it may. */
  readonly isRefused: boolean | undefined
}

/** A FIN, REQ or TOUCH, and how nsqd must respond to it. */
export interface Reply {
  readonly name: 'FIN' | 'REQ' | 'TOUCH'
  readonly id: string
  readonly expected: 'accepted' | 'refused' | 'either'
  readonly tracked: ExpectedMessage | undefined
}

/** The expected protocol state of one connection, at nsqd's end. */
export class ConnectionModel {
  readonly client: number
  readonly nodeId: number
  channel: ChannelModel | undefined
  msgTimeoutMs = 0
  readyCount = 0
  takesHeaders = false
  /** The client has left its channel. */
  hasLeft = false
  /** Commands awaiting a response, oldest first. Publishes have their messages. */
  readonly unanswered: (Publish | undefined)[] = []
  replies: Reply[] = []
  /** Its messages in flight. */
  readonly held = new Set<ExpectedMessage>()

  constructor(client: number, nodeId: number) {
    this.client = client
    this.nodeId = nodeId
  }

  /** Whether it may get another message. Messages that timed out do not count. */
  hasRoom(nowMs: number): boolean {
    if (this.held.size < this.readyCount) return true
    let inFlight = 0
    for (const { deadlineMs } of this.held) {
      if (deadlineMs > nowMs) inFlight += 1
    }
    return inFlight < this.readyCount
  }

  /** Removes the reply that an error refers to. Accepted replies stay in the list until nsqd is next idle. */
  refused(name: string, id: string): Reply | undefined {
    const isMeant = (reply: Reply): boolean => reply.name === name && reply.id === id
    const replies = this.replies.filter(isMeant)
    const reply = replies.find(({ expected }) => expected !== 'accepted') ?? replies[0]
    if (reply !== undefined) this.replies.splice(this.replies.indexOf(reply), 1)
    return reply
  }

  /**
   * Releases its messages in flight.
   *
   * @param isRefused whether nsqd closed it because of a command. Later commands did not run.
   */
  end(isRefused = false): void {
    if (this.hasLeft) return
    this.hasLeft = true
    for (const tracked of this.held) tracked.holder = undefined
    this.held.clear()
    if (isRefused)
      for (const { tracked } of this.replies) if (tracked) tracked.mayBeRedelivered = true
    this.replies = []
  }
}
