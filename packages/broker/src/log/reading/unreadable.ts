// Finds out which bytes of a file cannot be read, and reads around them.

import type { Clock } from '../../clock.ts'
import type { LogFiles } from '../files.ts'
import { Holes } from '../holes.ts'

const BLOCK_BYTES = 64 * 1024
const PAGE_BYTES = 4096
/** A failing disk may take seconds for each page. What has not been tried after this time counts as unreadable. */
const MAX_SURVEY_MS = 5 * 60_000

interface Attempt {
  readonly position: number
  readonly length: number
}

/** Yields each range to read and receives whether the read succeeded. Returns the unreadable ranges. */
function* survey(fileBytes: number, clock: Clock): Generator<Attempt, Holes, boolean> {
  const unreadable = new Holes()
  const until = clock.now() + MAX_SURVEY_MS
  for (let block = 0; block < fileBytes; block += BLOCK_BYTES) {
    if (clock.now() > until) {
      unreadable.add(block, fileBytes)
      break
    }
    const end = Math.min(block + BLOCK_BYTES, fileBytes)
    if (yield { position: block, length: end - block }) continue
    for (let page = block; page < end; page += PAGE_BYTES) {
      const length = Math.min(PAGE_BYTES, end - page)
      if (!(yield { position: page, length })) unreadable.add(page, page + length)
    }
  }
  return unreadable
}

/** The unreadable byte ranges. Blocks the event loop, so it is used only at startup. */
export function findUnreadable(
  files: LogFiles,
  clock: Clock,
  descriptor: number,
  fileBytes: number,
): Holes {
  const target = Buffer.allocUnsafe(BLOCK_BYTES)
  const steps = survey(fileBytes, clock)
  let step = steps.next()
  while (step.done !== true) {
    const { position, length } = step.value
    let isRead = false
    try {
      isRead = files.read(descriptor, target, length, position) === length
    } catch {
      // `isRead` stays false.
    }
    step = steps.next(isRead)
  }
  return step.value
}

/** The same without blocking the event loop. */
export function findUnreadableLater(
  files: LogFiles,
  clock: Clock,
  descriptor: number,
  fileBytes: number,
  done: (unreadable: Holes) => void,
): void {
  const target = Buffer.allocUnsafe(BLOCK_BYTES)
  const steps = survey(fileBytes, clock)
  const readNext = (step: IteratorResult<Attempt, Holes>): void => {
    if (step.done === true) {
      done(step.value)
      return
    }
    const { position, length } = step.value
    files.readLater(descriptor, target, length, position, (error, read) =>
      readNext(steps.next(error === null && read === length)),
    )
  }
  readNext(steps.next())
}

/** Like `files.read`, but returns zeros, which are not a batch, for what is known to be unreadable. */
export function readAround(
  files: LogFiles,
  descriptor: number,
  target: Uint8Array,
  length: number,
  position: number,
  unreadable: Holes,
): number {
  const from = unreadable.nextFrom(position)
  if (from > position) {
    return files.read(descriptor, target, Math.min(length, from - position), position)
  }
  const zeros = Math.min(length, unreadable.skip(position) - position)
  target.fill(0, 0, zeros)
  return zeros
}
