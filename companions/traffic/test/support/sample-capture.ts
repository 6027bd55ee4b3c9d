// A producer and a consumer of one nsqd, as a capture.

import { batch, int32, sized } from '@tsq/testing'

import { Conversation, START } from './conversation.ts'
import { onEthernet, type Packet, V4 } from './packets.ts'

export const IDS = ['18a423ccc1669000', '18a423ccc1669001'] as const

/** size(int32) type(int32) data */
export function frame(type: 0 | 1 | 2, data: string | Uint8Array): Buffer {
  return sized(Buffer.concat([int32(type), Buffer.from(data as string, 'latin1')]))
}

/** @param publishedAt microseconds since 1970 */
export function message(id: string, body: string, attempts: number, publishedAt: number): Buffer {
  const header = Buffer.alloc(10)
  header.writeBigInt64BE(BigInt(publishedAt) * 1_000n)
  header.writeUInt16BE(attempts, 8)
  return frame(2, Buffer.concat([header, Buffer.from(id + body, 'latin1')]))
}

function identify(name: string): string {
  const json = JSON.stringify({ client_id: name, user_agent: 'story/1.0' })
  return `  V2IDENTIFY\n${sized(json).toString('latin1')}`
}

/** Messages are published, delivered, touched, finished and requeued; then a FIN fails. */
export function sampleCapture(): Packet[] {
  const producer = new Conversation({ stepUs: 200 }).open()
  producer.say('client', identify('shop')).say('nsqd', frame(0, 'OK'))
  producer.say('client', Buffer.concat([Buffer.from('PUB orders\n'), sized('{"name":"ann"}')]))
  producer.say('nsqd', frame(0, 'OK'))
  const bodies = sized(batch(['b', 'cc']))
  producer.say('client', Buffer.concat([Buffer.from('MPUB orders\n'), bodies]))
  producer.say('nsqd', frame(0, 'OK')).close()

  const consumer = new Conversation({ client: 7, nsqd: 8, at: START + 10_000, stepUs: 100 }).open()
  consumer.say('client', identify('bill')).say('nsqd', frame(0, 'OK'))
  consumer.say('client', 'SUB orders billing\n').say('nsqd', frame(0, 'OK'))
  consumer.say('client', 'RDY 10\n')
  consumer.say('nsqd', message(IDS[0], '{"name":"ann"}', 1, START + 1_100))
  consumer.say('nsqd', message(IDS[1], 'b', 2, START + 1_600))
  consumer.pause(20_000).say('client', `TOUCH ${IDS[0]}\n`).pause(30_000)
  consumer.say('client', `FIN ${IDS[0]}\nREQ ${IDS[1]} 100\n`)
  consumer.say('client', `FIN ${IDS[1]}\n`)
  consumer.say('nsqd', frame(1, `E_FIN_FAILED FIN ${IDS[1]} failed ID not in flight`)).close()
  return [
    ...onEthernet(producer.segments),
    ...onEthernet(consumer.segments, { ...V4, clientPort: 40_002 }),
  ]
}
