import type { CaptureAccount } from '../../account.ts'
import type { CommandName } from '../command-names.ts'
import type { Direction } from '../direction.ts'
import type { Identity } from '../identity.ts'
import type { Layers } from '../layers/layers.ts'
import type { InFlight } from '../pending/in-flight.ts'
import type { ResponseMatcher } from '../pending/response-matcher.ts'
import type { Reader } from '../reader.ts'
import type { Resync } from '../resync/resync.ts'
import type { EventWriter } from './event-writer.ts'

/** What the handlers of one connection share. `NsqSession` implements and documents it. */
export interface SessionParts {
  identity: Identity | undefined
  topic: string
  channel: string
  readyCount: number
  heartbeatAt: number
  readonly account: CaptureAccount
  readonly client: Reader
  readonly server: Reader & { readonly isBetween: boolean }
  readonly fromClient: Direction
  readonly layers: Layers
  readonly deliveries: InFlight
  readonly responses: ResponseMatcher
  readonly events: EventWriter
  readonly resync: Resync
  readonly isResyncing: boolean
  readonly heldBodyBytes: number
  addCommand(command: CommandName, topic: string, at: number): number
  suspect(): void
}
