// <topic>/deleted-channels => ( name " " crc32c-of-the-name "\n" )*
//
// The channels that were deleted since `topic.json` was written. That file lists every channel, so
// rewriting it for each of thousands of deletions would take quadratic time.
//
// A line only takes its name off that list. A channel that still has a checkpoint exists, and a lost
// or damaged line brings its channel back. The next write of `topic.json` removes this file. A clean
// shutdown includes one, so releases that do not know the file never need it.

import { crc32c } from '@node-rs/crc32'

import { encodeChecked } from '../json/checked-json.ts'
import { decodeState } from './stored-state.ts'

export const DELETED_CHANNELS_FILE = 'deleted-channels'

/** In a topic with more channels than this, an operation on one of them avoids going through all. */
export const MANY_CHANNELS = 64

export function encodeDeletion(channel: string): Buffer {
  return Buffer.from(`${lineOf(channel)}\n`)
}

/** Takes the deleted channels out of a `topic.json`. A damaged one is returned as it is. */
export function applyDeletions(content: Buffer, deletions: Buffer): Buffer {
  const state = decodeState(content)
  if (state === undefined) return content
  const lines = new Set(deletions.toString().split('\n'))
  const channels = state.channels.filter((name) => !lines.has(lineOf(name)))
  return encodeChecked({ ...state, channels })
}

function lineOf(channel: string): string {
  return `${channel} ${crc32c(channel)}`
}
