import { Random } from '@tsq/testing'

import { ACK, Conversation, type Segment, type Sender, type Start } from './conversation.ts'

/** A connection with random bytes in both directions. */
export interface Exchange {
  readonly segments: readonly Segment[]
  readonly client: Buffer
  readonly nsqd: Buffer
}

/** @param turns how many segments with bytes there are */
export function randomExchange(seed: number, turns: number, start: Start = {}): Exchange {
  const random = new Random(seed)
  const conversation = new Conversation(start).open()
  const sent: Record<Sender, Buffer[]> = { client: [Buffer.from('  V2')], nsqd: [Buffer.alloc(0)] }
  conversation.say('client', '  V2')
  for (let turn = 0; turn < turns; turn++) {
    const by = random.chance(0.5) ? 'client' : 'nsqd'
    const bytes = random.bytes(random.between(2, 1_400))
    sent[by].push(bytes)
    conversation.say(by, bytes)
    if (random.chance(0.3)) conversation.send(by === 'client' ? 'nsqd' : 'client', ACK)
  }
  const { segments } = conversation.close()
  return { segments, client: Buffer.concat(sent.client), nsqd: Buffer.concat(sent.nsqd) }
}
