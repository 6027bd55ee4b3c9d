// Hot: once for every message.

import { ID_TAIL_BYTES, LEASE_BYTES, MESSAGE_ID_BYTES } from '@tsq/protocol'

import type { CommandContext } from '../command-context.ts'
import type { Input } from '../input.ts'
import { checkMessageCommand, reportOutcome } from './message-command.ts'

/** The offsets in the line `FIN <lease>`, and its length. */
const LEASE_AT = 4
const TAIL_AT = LEASE_AT + MESSAGE_ID_BYTES - ID_TAIL_BYTES
const TOKEN_AT = TAIL_AT + ID_TAIL_BYTES
const LF_AT = LEASE_AT + LEASE_BYTES
const LINE_BYTES = LF_AT + 1
/**
 * The shortest run of FINs that is handled in one call. A shorter run costs more to find than it
 * saves.
 */
const MIN_RUN = 4
/**
 * The longest run. A limit is needed because a run counts as only one command towards the
 * connection's share of the event loop.
 */
const MAX_RUN = 256

/**
 * FIN id LF: finishes the message. nsqd responds only if that fails. A holder sends the lease
 * instead of the id, as it does in REQ.
 */
export function fin(session: CommandContext, input: Input): number {
  checkMessageCommand(session, input, 'FIN', 1)
  const { subscriber } = session
  const { bytes, start } = input
  const count = subscriber.takesRuns ? runLength(input) : 0
  if (count >= MIN_RUN) {
    const done = subscriber.finishRun(bytes, start + LEASE_AT, LINE_BYTES, count)
    if (done > 0) return start + done * LINE_BYTES
  }
  const outcome = subscriber.finish(bytes, input.from(1))
  return outcome === 'done' ? input.next : reportOutcome(session, input, 'FIN', outcome)
}

/**
 * Counts this line and the following lines that differ from it only in the tails of their ids. A
 * worker with short jobs sends such runs, and comparing a line eight bytes at a time is much
 * cheaper than parsing it.
 */
function runLength({ bytes, start, next, end }: Input): number {
  const max = Math.min(Math.floor((end - start) / LINE_BYTES), MAX_RUN)
  if (max < MIN_RUN || next - start !== LINE_BYTES) return 0
  // One byte rules out most lines that begin no run, which saves creating a `DataView`.
  if (bytes[next + LF_AT] !== bytes[start + LF_AT]) return 0
  const view = new DataView(bytes.buffer, bytes.byteOffset + start, max * LINE_BYTES)
  // Four overlapping words of eight bytes cover all of the line but the id's tail. The words are
  // read as doubles, because a BigInt would need an allocation. Equal doubles have equal bytes,
  // except for 0 and -0, which no valid line contains.
  const head = view.getFloat64(0, true)
  const prefix = view.getFloat64(TAIL_AT - 8, true)
  const token = view.getFloat64(TOKEN_AT, true)
  const ending = view.getFloat64(LINE_BYTES - 8, true)
  let count = 1
  for (let at = LINE_BYTES; count < max; at += LINE_BYTES, count++) {
    const hasId =
      view.getFloat64(at, true) === head && view.getFloat64(at + TAIL_AT - 8, true) === prefix
    const hasToken =
      view.getFloat64(at + TOKEN_AT, true) === token &&
      view.getFloat64(at + LINE_BYTES - 8, true) === ending
    if (!hasId || !hasToken) break
  }
  return count
}
