import type { Steps } from '@tsq/broker'
import { HttpError } from '@tsq/daemon'
import { ProtocolError, writeUint32 } from '@tsq/protocol'

import type { NsqdOptions } from '../../options/options.ts'
import { Input, SIZE_BYTES } from '../../session/input.ts'
import { checkMpubCount, MpubWalk } from '../../session/mpub-walk.ts'

const LF = 10
/** How many lines are handled between two pauses. */
const STEP = 4_096

/** Messages in the format of an MPUB body, from `start` on: size(int32) and body each. */
export interface Batch {
  readonly source: Buffer
  readonly start: number
  readonly count: number
}

/** Makes a message of each line. Skips empty lines but keeps CRs. */
export function* splitLines(body: Buffer, maxMsgSize: number): Steps<Batch> {
  const source = Buffer.allocUnsafe((yield* countLines(body)) * SIZE_BYTES + body.length)
  let count = 0
  let target = 0
  let start = 0
  while (start < body.length) {
    const found = body.indexOf(LF, start)
    const end = found === -1 ? body.length : found
    if (end - start > maxMsgSize) throw new HttpError(413, 'MSG_TOO_BIG')
    if (end > start) {
      writeUint32(source, target, end - start)
      body.copy(source, target + SIZE_BYTES, start, end)
      target += SIZE_BYTES + end - start
      count += 1
      if (count % STEP === 0) yield
    }
    start = end + 1
  }
  return { source, start: 0, count }
}

function* countLines(body: Buffer): Steps<number> {
  let lines = 1
  for (let at = body.indexOf(LF); at !== -1; at = body.indexOf(LF, at + 1)) {
    lines += 1
    if (lines % STEP === 0) yield
  }
  return lines
}

/** Checks a body in the format of the MPUB command, without its size. Every error is a 413, as in NSQ's nsqd. */
export function checkBinary(body: Buffer, options: NsqdOptions): Batch {
  const input = new Input()
  input.bytes = body
  input.end = body.length
  input.isEnded = true
  try {
    if (body.length < SIZE_BYTES) throw new ProtocolError('E_BAD_BODY', 'no message count')
    const count = body.readInt32BE(0)
    checkMpubCount('MPUB', count, options.maxBodySize)
    const walk = new MpubWalk()
    walk.begin('MPUB', SIZE_BYTES, count, options.maxBodySize)
    walk.walk(input, options.maxMsgSize)
    return { source: body, start: SIZE_BYTES, count }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error
    throw new HttpError(413, error.code === 'E_BAD_MESSAGE' ? 'BAD_MESSAGE' : 'BAD_BODY')
  }
}
