import { ChannelFull, PublishFailure, Switchover } from '@tsq/broker'
import {
  encodeResponse,
  parseChannelName,
  parseTopicName,
  ProtocolError,
  quoteBytes,
  RESPONSE_SUBSCRIBED,
} from '@tsq/protocol'

import type { CommandContext, SubscriptionReport } from '../command-context.ts'
import { type Input, WAIT } from '../input.ts'
import { OK_FRAME } from '../send-buffer.ts'
import { GIVEN_POSITION_SYNTAX, type GivenPosition, parseGivenPosition } from '../../positions.ts'

/**
 * SUB topic channel [from=position] [report|gapless] LF: subscribes the connection to a channel. A channel that does
 * not exist is created at that position.
 */
export function sub(session: CommandContext, input: Input): number {
  if (session.state !== 'init') throw new ProtocolError('E_INVALID', 'cannot SUB in current state')
  if (session.heartbeatIntervalMs === 0) {
    throw new ProtocolError('E_INVALID', 'cannot SUB with heartbeats disabled')
  }
  if (input.params < 2) {
    throw new ProtocolError('E_INVALID', 'SUB insufficient number of parameters')
  }
  const topicName = parseTopicName(input.text(1))
  if (topicName === undefined) {
    const quoted = quoteBytes(input.token(1))
    throw new ProtocolError('E_BAD_TOPIC', `SUB topic name ${quoted} is not valid`)
  }
  const channelName = parseChannelName(input.text(2))
  if (channelName === undefined) {
    const quoted = quoteBytes(input.token(2))
    throw new ProtocolError('E_BAD_CHANNEL', `SUB channel name ${quoted} is not valid`)
  }
  if (session.auth !== undefined && !session.auth.maySubscribe(topicName, channelName)) return WAIT
  session.subscriber.isGapless = hasWord(input, 'gapless')
  let report: SubscriptionReport | undefined
  try {
    report = session.subscribe(topicName, channelName, positionIn(session, input))
  } catch (error) {
    // The session waits, and then runs the command again.
    if (error instanceof Switchover) throw error
    if (error instanceof PublishFailure) {
      throw new ProtocolError('E_SUB_FAILED', `SUB failed ${error.message}`, { cause: error })
    }
    if (!(error instanceof ChannelFull)) throw error
    const where = `consumers for ${topicName}:${channelName}`
    throw new ProtocolError('E_SUB_FAILED', `SUB failed ${where} ${error.message}`)
  }
  if (report === undefined) return WAIT
  const isReported = hasWord(input, 'report') && (report.cluster || report.missed)
  session.reply(
    isReported ? encodeResponse(RESPONSE_SUBSCRIBED + JSON.stringify(report)) : OK_FRAME,
  )
  return input.next
}

function hasWord(input: Input, word: string): boolean {
  return [3, 4].some((at) => input.params >= at && input.text(at) === word)
}

const FROM = 'from='

/**
 * Parses SUB's optional `from=` parameter. Unknown text after the channel is ignored, as in nsqd
 * 1.3.0.
 */
function positionIn(session: CommandContext, input: Input): GivenPosition | undefined {
  const text = input.params > 2 ? input.text(3) : ''
  if (!text.startsWith(FROM)) return undefined
  const position = parseGivenPosition(text.slice(FROM.length), session.wallMs)
  if (position !== undefined) return position
  const quoted = quoteBytes(input.token(3))
  throw new ProtocolError(
    'E_INVALID',
    `SUB ${quoted} is not valid, from must be ${GIVEN_POSITION_SYNTAX}`,
  )
}
