// go-nsq, pynsq and nsqjs with no option set.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { NsqdProcess, TempFolder, until } from '@tsq/testing'
import { ClientProcess } from '../partitions/clients/client-process.ts'
import { preparePrograms } from '../partitions/clients/programs.ts'
import { prepareOrSkip } from '../skip.ts'

for (const name of ['go-nsq', 'pynsq', 'nsqjs']) {
  test(`a default ${name} consumer handles a key in order`, async (t) => {
    const programs = await prepareOrSkip(t, preparePrograms)
    if (programs === undefined) return
    using folder = new TempFolder('defaults')
    await using nsqd = await NsqdProcess.start()
    await nsqd.createTopic('orders', 'billing')
    const response = await fetch(`http://${nsqd.httpAddress}/topic/settings?topic=orders`, {
      method: 'PUT',
      body: JSON.stringify({ order_by: 'json:/customer' }),
    })
    assert.equal(response.status, 200)
    const bodies = [1, 2, 3].map((id) => JSON.stringify({ customer: 'a', id }))
    for (const body of bodies) await nsqd.publish('orders', body)

    const handled: string[] = []
    const args = ['orders', 'billing', nsqd.tcpAddress, '--nsqd', '--defaults']
    const command = [...programs.clients[name]!, ...args]
    const client = new ClientProcess(name, command, folder.at('log'), ({ body, finish }) => {
      handled.push(body)
      finish()
    })
    t.after(() => client.process.kill())
    await until('the last message', () => handled.includes(bodies[2]!), { timeoutMs: 60_000 })
    assert.deepEqual(handled, bodies)
    const channel = await nsqd.channel('orders', 'billing')
    assert.equal(channel?.clients[0]?.ready_count, 1)
  })
}
