import type { Names } from '../names.ts'
import type { OtherProtocol } from '../others/other-protocols.ts'
import type { Side } from '../resync/backlog.ts'
import type { CommandHandler } from './command-handler.ts'
import type { FrameHandler } from './frame-handler.ts'
import type { SessionParts } from './session-parts.ts'

/** What the two readers of a connection call. `NsqSession` implements and documents it. */
export interface ProtocolHandler extends Pick<
  SessionParts,
  'fromClient' | 'isResyncing' | 'resync' | 'suspect'
> {
  readonly names: Names
  readonly commands: CommandHandler
  readonly frames: FrameHandler
  switchProtocol(protocol: OtherProtocol, at: number): void
  isOtherResponse(view: Buffer, at: number): boolean
  onMagic(): void
  onDesync(side: Side, wasSure: boolean, at: number): void
}
