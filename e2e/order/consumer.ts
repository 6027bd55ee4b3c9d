import { decodeMessage, encodeFin, encodeRdy, encodeReq, encodeSub } from '@tsq/protocol'
import type { KeyProgress, Numbered, Random } from '@tsq/testing'

import { Connection } from '../crash/connection.ts'
import type { Names } from '../crash/numbered.ts'

const READY_COUNT = 100
const MSG_TIMEOUT_MS = 1_000
const FAILS = 0.1
const LONGEST_DELAY_MS = 200

/** Finishes most messages, requeues some, and lets the rest time out. */
export function consume(
  port: number,
  { topic, channel }: Names,
  progress: KeyProgress,
  random: Random,
): Connection {
  const connection = new Connection(
    port,
    {
      response: () => {},
      // A message may have timed out here.
      error: () => {},
      message: (data) => {
        const { id, body } = decodeMessage(data)
        const message = JSON.parse(body.toString()) as Numbered
        progress.delivered(message)
        if (random.chance(FAILS)) {
          const delayMs = random.chance(0.5) ? 0 : random.below(LONGEST_DELAY_MS)
          if (random.chance(0.9)) connection.send(encodeReq(id, delayMs))
          return
        }
        progress.finished(message)
        connection.send(encodeFin(id))
      },
    },
    { client_id: 'consumer', msg_timeout: MSG_TIMEOUT_MS },
  )
  connection.send(encodeSub(topic, channel))
  connection.send(encodeRdy(READY_COUNT))
  return connection
}
