import type { Body } from './body.ts'
import type { CommandName } from './command-names.ts'
import type { Side } from './resync/backlog.ts'
import type { ResyncConfidence } from './resync/confidence.ts'
import type { Names } from './names.ts'
import type { OtherProtocol } from './others/other-protocols.ts'

/** What the two readers of a connection call. `Session` implements and documents it. All bytes are borrowed. */
export interface ProtocolHandler {
  readonly names: Names

  // Commands from the client.
  onIdentify(body: Body, at: number): void
  onAuth(at: number): void
  onSub(topic: string, channel: string, at: number): void
  onPublish(
    command: CommandName,
    topic: string,
    delay: number,
    body: Body,
    beganAt: number,
    at: number,
  ): void
  onRdy(count: number, at: number): void
  onFinOrReq(command: 'FIN' | 'REQ', source: Buffer, idAt: number, delay: number, at: number): void
  onTouch(source: Buffer, idAt: number, at: number): void
  onNopOrCls(command: 'NOP' | 'CLS', at: number): void

  // Frames from nsqd.
  onMessage(header: Buffer, frameAt: number, body: Body, at: number): void
  onHeartbeat(at: number): void
  onResponse(data: Body, at: number): void
  onError(data: Body, at: number): void

  // Protocol detection and resync.
  readonly isResyncing: boolean
  readonly confidence: ResyncConfidence
  readonly fromClient: { readonly bytesSeen: number }
  switchProtocol(protocol: OtherProtocol, at: number): void
  isOtherResponse(view: Buffer, at: number): boolean
  onMagic(): void
  beforeClientRead(view: Buffer, at: number): void
  suspect(): void
  onDesync(side: Side, wasSure: boolean, at: number): void
}
