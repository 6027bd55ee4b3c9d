import type { Step } from '../nsq/support/conversation.ts'
import { Conversation, type Segment } from './conversation.ts'

/** The steps as a complete TCP connection, with its handshake and close. */
export function segmentsOf(steps: readonly Step[]): readonly Segment[] {
  const conversation = new Conversation({ at: steps[0]!.at - 1_000 }).open()
  for (const { side, at, what } of steps) conversation.goTo(at).say(side, what as Buffer)
  return conversation.close().segments
}
