import assert from 'node:assert/strict'
import type { TestContext } from 'node:test'
import { NsqdProcess, TempFolder } from '@tsq/testing'
import { ClientProcess, type Delivery } from '../partitions/clients/client-process.ts'
import { preparePrograms } from '../partitions/clients/programs.ts'
import { prepareOrSkip } from '../skip.ts'

interface Setup {
  readonly library: string
  readonly settings: object
  readonly bodies: readonly string[]
  onDelivery(this: void, delivery: Delivery): void
}

/** Starts an nsqd with these messages in orders/billing, and a consumer with no option set. Undefined if the test is skipped. */
export async function consumeWithDefaults(
  t: TestContext,
  { library, settings, bodies, onDelivery }: Setup,
): Promise<NsqdProcess | undefined> {
  const programs = await prepareOrSkip(t, preparePrograms)
  if (programs === undefined) return undefined
  const nsqd = await NsqdProcess.start()
  t.after(() => nsqd[Symbol.asyncDispose]())
  await nsqd.createTopic('orders', 'billing')
  const response = await fetch(`http://${nsqd.httpAddress}/topic/settings?topic=orders`, {
    method: 'PUT',
    body: JSON.stringify(settings),
  })
  assert.equal(response.status, 200)
  for (const body of bodies) await nsqd.publish('orders', body)

  const folder = new TempFolder('defaults')
  const args = ['orders', 'billing', nsqd.tcpAddress, '--nsqd', '--defaults']
  const command = [...programs.clients[library]!, ...args]
  const client = new ClientProcess(library, command, folder.at('log'), onDelivery)
  t.after(() => client.process.kill())
  t.after(() => folder[Symbol.dispose]())
  return nsqd
}
