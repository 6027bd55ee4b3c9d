import { constants, deflateRawSync } from 'node:zlib'

import { encodeIdentify, encodeResponse, SnappyEncoder } from '@tsq/protocol'

import { codec } from '../../../src/nsq/layers/snappy-codec.ts'
import type { Step } from './conversation.ts'

const WINDOW_BYTES = 32 * 1024

type Compress = (bytes: Buffer) => Buffer

/** The same conversation after an IDENTIFY that negotiates compression. */
export function compressed(steps: readonly Step[], name: 'snappy' | 'deflate', level = 6): Step[] {
  const [first] = steps
  const { connection, at } = first!
  const json = JSON.stringify({ [name]: true, msg_timeout: 1_000 })
  const asked = encodeIdentify({ feature_negotiation: true, [name]: true })
  const compressors: Readonly<Record<Step['side'], Compress>> = {
    client: compressor(name, level),
    nsqd: compressor(name, level),
  }
  const say = (side: Step['side'], what: Buffer): Step => ({ connection, side, at, what })
  return [
    say('client', Buffer.concat([Buffer.from('  V2'), asked])),
    say('nsqd', encodeResponse(json)),
    say('nsqd', compressors.nsqd(encodeResponse('OK'))),
    ...steps.flatMap((step, index): Step[] => {
      // The magic was already sent.
      const plain = step.what as Buffer
      const rest = index === 0 ? plain.subarray(4) : plain
      return rest.length === 0 ? [] : [{ ...step, what: compressors[step.side](rest) }]
    }),
  ]
}

function compressor(name: 'snappy' | 'deflate', level: number): Compress {
  const encoder = new SnappyEncoder(codec)
  if (name === 'snappy') return (bytes) => Buffer.concat(encoder.encode(bytes))
  // Earlier bytes are the dictionary, as in one continuous stream.
  let sent: Buffer = Buffer.alloc(0)
  return (bytes) => {
    const dictionary = sent.length === 0 ? {} : { dictionary: sent }
    sent = Buffer.concat([sent, bytes]).subarray(-WINDOW_BYTES)
    return deflateRawSync(bytes, { level, finishFlush: constants.Z_SYNC_FLUSH, ...dictionary })
  }
}
