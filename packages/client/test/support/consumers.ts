import { Consumer } from '../../src/consumer/consumer.ts'
import type { ConsumerOptions } from '../../src/consumer/consumer-options.ts'
import type { FakeNsqd } from './fake-nsqd.ts'

export const QUICK = { reconnectMinMs: 5, reconnectMaxMs: 20, maxBackoffMs: 0 }
/** An IDENTIFY response like tsq's. */
export const WITH_FLAGS = { identify: { requeue_flags: true } }

export function consumerOf(fake: FakeNsqd, given: Partial<ConsumerOptions> = {}): Consumer {
  return new Consumer({ topic: 't', channel: 'c', nsqd: fake.address, ...QUICK, ...given })
}

export async function subscribed(fake: FakeNsqd): Promise<void> {
  await fake.until(() => fake.sessions.some((session) => session.commands.length >= 2), 'SUB, RDY')
}

/** Delivers the messages 0 to `count - 1` once the consumer has subscribed. */
export async function deliver(fake: FakeNsqd, count: number): Promise<void> {
  await subscribed(fake)
  for (let i = 0; i < count; i++) fake.last.message(String(i), `m${i}`)
}

/** The commands after SUB and RDY, once the connection has closed. */
export async function finalCommands(fake: FakeNsqd): Promise<string[]> {
  await fake.until(() => fake.last.isClosed, 'a closed connection')
  return fake.commands.slice(2)
}

export function id(number: number): string {
  return String(number).padStart(16, '0')
}

export function unread(number: number): string {
  return `REQ ${id(number)} 0 uncounted unread`
}

/** A promise that a test resolves. */
export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open!: () => void
  return { opened: new Promise((resolve) => (open = resolve)), open }
}
