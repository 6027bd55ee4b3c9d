// A job with children is stored as its children, directly followed by the parent. The parent is a
// deferred message whose due time lies thousands of years ahead, and says how many children it has.
// So every channel that receives the parent learns of its children without reading a header, and a
// release that knows no children never runs the parent too early. See docs/dev/children.md.

import {
  ALLOW_FAILED_CHILDREN_HEADER,
  CHILDREN_HEADER,
  HeaderFinder,
  HEADERS_LENGTH_BYTES,
  MAX_CHILDREN,
  parseFamilyLink,
} from '@tsq/protocol'

const CHILDREN = new HeaderFinder(CHILDREN_HEADER, { isRare: true })
const ALLOW_FAILED = new HeaderFinder(ALLOW_FAILED_CHILDREN_HEADER, { isRare: true })

/** The due time of a parent without children, in Unix ms. It is part of the format on disk. */
export const PARENT_DUE_MS = 2 ** 47

export function dueMsOfParent(childCount: number): number {
  return PARENT_DUE_MS + childCount
}

/** The number of children of a message that is stored with this due time; undefined unless it is a parent. */
export function childCountOf(dueMs: number): number | undefined {
  const count = dueMs - PARENT_DUE_MS
  return count >= 0 && count <= MAX_CHILDREN ? count : undefined
}

/** Whether a time stands for a parent's due time, even after a conversion between two clocks. */
export function isParentTime(timeMs: number): boolean {
  return timeMs > PARENT_DUE_MS / 2
}

/** Whether a message is a stored parent. It has headers: length(uint16) JSON body. */
export function isParent(message: Buffer): boolean {
  const body = HEADERS_LENGTH_BYTES + message.readUInt16BE(0)
  return CHILDREN.find(message, HEADERS_LENGTH_BYTES, body)
}

/** The children of one parent: the message id of the first, and their number. */
export interface Children {
  readonly id: string
  readonly count: number
}

/**
 * The children that must have succeeded before the message at `start` may run. It has headers.
 * Undefined unless it is a parent, and also for a parent that allows failed children.
 */
export function requiredChildrenAt(frames: Buffer, start: number): Children | undefined {
  if (!CHILDREN.findInFrame(frames, start)) return undefined
  const isAllowed =
    ALLOW_FAILED.findInFrame(frames, start) &&
    frames.toString('latin1', ALLOW_FAILED.start, ALLOW_FAILED.end) === 'true'
  if (isAllowed) return undefined
  return parseFamilyLink(frames.toString('latin1', CHILDREN.start, CHILDREN.end))
}
