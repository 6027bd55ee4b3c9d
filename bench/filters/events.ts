// The load of the benchmarks of filters.

import type { NsqdProcess } from '@tsq/testing'

export const TOPIC = 'shop'
export const TYPES = Array.from({ length: 10 }, (_, i) => `order.step${i}`)
export const BATCH = 200

/** About 200 bytes of JSON. */
function eventOf(type: string, n: number): string {
  const customer = { id: `customer-${n}`, country: 'DE' }
  return JSON.stringify({ id: `event-${n}`, type, customer, cents: 1_999, note: 'x'.repeat(90) })
}

/** One batch, in which the types take turns. */
export const EVENTS = Array.from({ length: BATCH }, (_, n) => {
  const type = TYPES[n % TYPES.length]!
  return { type, body: Buffer.from(eventOf(type, n)) }
})
export const BODIES = EVENTS.map(({ body }) => body)

export async function setFilter(nsqd: NsqdProcess, channel: string, type: string): Promise<void> {
  const url = `http://${nsqd.httpAddress}/topic/settings?topic=${TOPIC}&channel=${channel}&discard=true`
  const body = JSON.stringify({ filter: `json:/type in ${type}` })
  const response = await fetch(url, { method: 'PUT', body })
  const text = await response.text()
  if (!response.ok) throw new Error(text)
}
