// A publisher or consumer in its own process, so that it can run in a network namespace. It talks to its parent over
// IPC, and exits when that channel closes.

import { type ConsumeJob, ConsumeLoad, type PublishJob, PublishLoad } from './load.ts'
import type { Delivery } from './delivery-log.ts'

export type Order =
  | { readonly kind: 'publish'; readonly job: PublishJob }
  | { readonly kind: 'consume'; readonly job: ConsumeJob }
  | { readonly kind: 'hold' }
  | { readonly kind: 'release' }
  /** An HTTP request to send from here; the worker reports a `response`. */
  | { readonly kind: 'request'; readonly url: string; readonly method: 'GET' | 'POST' }
  | { readonly kind: 'close' }

export type Report =
  | { readonly kind: 'acked'; readonly bodies: readonly string[] }
  | { readonly kind: 'delivered'; readonly deliveries: readonly Delivery[] }
  | { readonly kind: 'connections'; readonly count: number }
  | { readonly kind: 'response'; readonly status: number; readonly text: string }

const REPORT_EVERY_MS = 50
const REQUEST_TIMEOUT_MS = 5_000

const publishers: PublishLoad[] = []
const consumers: ConsumeLoad[] = []
let acked: string[] = []
let deliveries: Delivery[] = []
let connections = 0

function send(report: Report): void {
  process.send?.(report)
}

function reportAll(): void {
  if (acked.length > 0) send({ kind: 'acked', bodies: acked })
  if (deliveries.length > 0) send({ kind: 'delivered', deliveries })
  acked = []
  deliveries = []
  const now = consumers.reduce((sum, consumer) => sum + consumer.connections, 0)
  if (now !== connections) send({ kind: 'connections', count: now })
  connections = now
}

async function request(url: string, method: string): Promise<void> {
  try {
    const response = await fetch(url, { method, signal: AbortSignal.timeout(REQUEST_TIMEOUT_MS) })
    send({ kind: 'response', status: response.status, text: await response.text() })
  } catch (error) {
    send({ kind: 'response', status: 0, text: String(error) })
  }
}

async function execute(order: Order): Promise<void> {
  switch (order.kind) {
    case 'publish':
      publishers.push(new PublishLoad(order.job, (body) => acked.push(body)))
      break
    case 'consume':
      consumers.push(new ConsumeLoad(order.job, (delivery) => deliveries.push(delivery)))
      break
    case 'hold':
      for (const consumer of consumers) consumer.hold()
      break
    case 'release':
      for (const consumer of consumers) consumer.release()
      break
    case 'request':
      await request(order.url, order.method)
      break
    case 'close':
      await Promise.all(publishers.map((publisher) => publisher.close()))
      await Promise.all(consumers.map((consumer) => consumer.close()))
      reportAll()
      process.disconnect?.()
      break
  }
}

setInterval(reportAll, REPORT_EVERY_MS)
process.on('message', (order: Order) => void execute(order))
process.on('disconnect', () => process.exit(0))
