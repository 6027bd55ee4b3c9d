import type { CaptureAccount } from '../../account.ts'
import type { LookupCommandName } from '../command-names.ts'
import type { Identity } from '../identity.ts'
import type { HttpListener } from '../others/http.ts'
import type { LookupListener } from '../others/lookup.ts'
import type { CommandHandler } from './command-handler.ts'
import type { SessionParts } from './session-parts.ts'

const LOOKUP_EVENTS = { REGISTER: 'register', UNREGISTER: 'unregister', PING: 'ping' } as const

/** Turns HTTP publishes and nsqlookupd's protocol into events. */
export class OtherHandler implements HttpListener, LookupListener {
  readonly account: CaptureAccount
  readonly onPublish: CommandHandler['onPublish']
  readonly #session: SessionParts

  constructor(session: SessionParts, commands: CommandHandler) {
    this.account = session.account
    this.onPublish = commands.onPublish.bind(commands)
    this.#session = session
  }

  onNodeIdentify(identity: Identity, at: number): void {
    const session = this.#session
    session.addCommand('IDENTIFY', '', at)
    session.identity = identity
    session.events.begin('identify', at).command = 'IDENTIFY'
    session.events.emit()
  }

  onLookupCommand(command: LookupCommandName, topic: string, channel: string, at: number): void {
    const session = this.#session
    session.addCommand(command, topic, at)
    const event = session.events.begin(LOOKUP_EVENTS[command], at)
    event.command = command
    event.topic = topic
    event.channel = channel
    session.events.emit()
  }

  onOtherResponse(reason: string, text: string, at: number): void {
    const session = this.#session
    const event = session.events.begin(reason === '' ? 'ok' : 'error', at)
    session.events.describeResponse(at)
    event.reason = reason
    event.text = text
    session.events.emit()
  }

  /** An HTTP client has one request at a time, so none is outstanding after a hole. */
  clearPending(): void {
    this.#session.responses.settle()
  }
}
