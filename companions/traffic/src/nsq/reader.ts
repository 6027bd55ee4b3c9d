// The stages that the bytes of one direction pass through: any layers, and then the reader.

import type { OpaqueEncoding } from '../account.ts'
import type { Cursor } from './cursor.ts'

/** Parses commands or frames from plain bytes. */
export interface Reader {
  /** Set while it must pause, because TLS or compression may begin after the current command. */
  isStopped: boolean
  /** Whether command or frame boundaries are known, rather than guessed. */
  readonly isSure: boolean
  readonly cursor: Cursor
  /** Returns the number of bytes consumed: all, unless it was stopped. `view` is borrowed for the call. */
  read(view: Buffer, at: number): number
  /** Handles a hole. @param length infinite if unknown @param isTimed whether `at` is the time of the missing bytes */
  skip(length: number, at: number, isTimed?: boolean): void
  /** Gives up the current position, and starts searching for the next command or frame. */
  lose(at: number): void
}

/** Consumes bytes in place of the reader: TLS, decompression, or the parser of another protocol. */
export interface Layer {
  /** Bytes that it could not decode, and the reason to count them under. */
  readonly skippedBytes?: number
  readonly encoding?: OpaqueEncoding
  /** The bytes of an unfinished chunk, record or request. */
  readonly pendingBytes?: number
  read(bytes: Buffer, at: number): void
  skip(length: number, at: number): void
  close?(): void
}
