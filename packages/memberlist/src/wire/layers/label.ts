// labelled => type(244)  length(uint8)  label  payload

import { MessageType } from '../constants.ts'
import { LabelError } from '../wire-error.ts'

const HEADER_BYTES = 2

export function encodeLabel(label: Buffer): Buffer {
  if (label.length === 0) return label
  return Buffer.concat([Buffer.of(MessageType.labelled, label.length), label])
}

export interface LabelOptions {
  readonly label: Buffer
  /** A proxy strips the label, so inbound traffic must not have one. */
  readonly isStripped: boolean
}

/**
 * Checks the label at the front.
 *
 * @returns the offset of the payload; `undefined` if more bytes are needed
 * @throws {LabelError} if the label does not match
 */
export function checkLabel(bytes: Buffer, { label, isStripped }: LabelOptions): number | undefined {
  if (bytes.length === 0) return undefined
  if (bytes[0] !== MessageType.labelled) {
    if (label.length === 0 || isStripped) return 0
    throw new LabelError(`missing label, expected ${JSON.stringify(label.toString())}`)
  }
  if (isStripped) throw new LabelError('unexpected label: it should already have been removed')
  const end = HEADER_BYTES + (bytes[1] ?? 0)
  if (bytes[1] === 0) throw new LabelError('empty label')
  if (bytes.length < HEADER_BYTES || bytes.length < end) return undefined
  const theirs = bytes.subarray(HEADER_BYTES, end)
  if (!theirs.equals(label)) {
    throw new LabelError(`label ${JSON.stringify(theirs.toString())} belongs to another cluster`)
  }
  return end
}
