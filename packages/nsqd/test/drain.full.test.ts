import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import { createInterface } from 'node:readline'
import { describe, it } from 'node:test'
import { pathToFileURL } from 'node:url'

import { Client, until } from '@tsq/testing'

import { checkDrained } from '../src/index.ts'
import { call, post } from './support/http.ts'
import { runNsqd, temporaryFolder } from './support/nsqd.ts'

const INDEX = pathToFileURL(path.resolve(import.meta.dirname, '../src/index.js')).href
const RUN = `import { main } from ${JSON.stringify(INDEX)}; await main(process.argv.slice(1))`

describe('a drain', () => {
  it('refuses publishes and goes on delivering until nothing is left', async (t) => {
    const nsqd = await runNsqd(t)
    let isDrained = false
    void nsqd.drained.then(() => (isDrained = true))
    const producer = await Client.open(nsqd.tcpAddress)
    for (const body of ['a', 'b', 'c']) await producer.publish('t', body)
    await post(nsqd, '/pub?topic=t&defer=200', 'later')
    await post(nsqd, '/channel/create?topic=t&channel=c')
    assert.equal(nsqd.messagesLeft, 4)
    const response = await fetch(`http://${nsqd.httpAddress}/drain`, { method: 'POST' })
    assert.deepEqual(await response.json(), { draining: true, messages_left: 4 })
    for (const target of ['/pub?topic=t', '/pub?topic=new', '/topic/create?topic=new']) {
      assert.equal((await call(nsqd.httpAddress, 'POST', target, 'x')).status, 503, target)
    }
    assert.equal(nsqd.broker.find('new'), undefined)
    const ping = await fetch(`http://${nsqd.httpAddress}/ping`)
    assert.deepEqual([ping.status, await ping.text()], [503, 'NOK - draining'])
    assert.equal(await producer.publish('t', 'x'), 'E_PUB_FAILED PUB failed draining')
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('t', 'c', 1)
    for (let left = 4; left > 0; left--) {
      assert.equal(isDrained, false)
      const [message] = await consumer.take(1)
      consumer.finish(message!)
    }
    await until('the drain is complete', () => isDrained)
    await post(nsqd, '/drain')
  })

  it('waits for dead letters, which can still be returned, and logs that', async (t) => {
    const log: string[] = []
    const nsqd = await runNsqd(t, {}, (line) => log.push(line))
    await post(nsqd, '/topic/create?topic=t')
    nsqd.broker.find('t')!.changeSettings({ max_attempts: 1 })
    const consumer = await Client.open(nsqd.tcpAddress)
    await consumer.subscribe('t', 'c', 1)
    await post(nsqd, '/pub?topic=t', 'x')
    const [failing] = await consumer.take(1)
    consumer.command(`REQ ${failing!.id} 0`)
    await until('the dead letter', () => nsqd.broker.find('t.c.dead')?.stats().messageCount === 1)
    await post(nsqd, '/drain')
    const text =
      'DRAIN: refusing publishes, 1 dead letters left: run tsq dead return or tsq dead drop'
    assert.ok(log.some((line) => line.includes(text)))
    await post(nsqd, '/dead/return?topic=t&channel=c')
    const [message] = await consumer.take(1)
    consumer.finish(message!)
    await nsqd.drained
  })

  it('says that it was interrupted', async (t) => {
    const log: string[] = []
    const nsqd = await runNsqd(t, {}, (line) => log.push(line))
    await post(nsqd, '/mpub?topic=t', 'a\nb')
    nsqd.drain()
    await nsqd.close()
    assert.match(log.join('\n'), /WARNING: DRAIN: interrupted, 2 messages left/)
  })

  it('names the replica stream and the partitions that it cannot reach', async (t) => {
    const dataPath = await temporaryFolder(t)
    const first = await runNsqd(t, { dataPath })
    await post(first, '/topic/create?topic=t')
    first.broker.find('t')!.changeSettings({ partitions: 2 })
    await first.close()
    fs.writeFileSync(path.join(dataPath, 'topics', '.home'), '')
    const log: string[] = []
    const nsqd = await runNsqd(t, { dataPath }, (line) => log.push(line))
    nsqd.drain()
    assert.match(nsqd.leftBehind.join(), /partitions of topic t.*replica stream.*--replicate-to/)
    await nsqd.drained
    await nsqd.close()
    assert.match(log.join('\n'), /WARNING: DRAIN: ended without reaching the partitions/)
    assert.equal(nsqd.exitCode, 3)
    assert.doesNotMatch(log.join('\n'), /DRAIN: (complete|interrupted)/)
    assert.match((await checkDrained(dataPath)).findings[0]!.text, /is partitioned/)
  })

  for (const [ending, expected] of [
    ['complete', 0],
    ['interrupted', 3],
  ] as const) {
    it(`begins with SIGUSR1, and ends the process with code ${expected} if it is ${ending}`, async (t) => {
      const dataPath = await temporaryFolder(t)
      const flags = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
      const child = spawn(
        process.execPath,
        ['--input-type=module', '-e', RUN, '--', ...flags, `--data-path=${dataPath}`],
        { stdio: ['ignore', 'ignore', 'pipe'] },
      )
      t.after(() => child.kill('SIGKILL'))
      const exited = once(child, 'exit')
      const log: string[] = []
      createInterface({ input: child.stderr }).on('line', (line) => log.push(line))
      const addressOf = (kind: string): string | undefined =>
        log.map((line) => new RegExp(`${kind}: listening on (\\S+)`).exec(line)?.[1]).find(Boolean)
      await until('the start', () => addressOf('HTTP') !== undefined)
      const client = await Client.open(addressOf('TCP')!)
      await client.publish('t', 'last')
      await client.subscribe('t', 'c', 1)
      const [message] = await client.take(1)
      child.kill('SIGUSR1')
      await until('DRAIN', () =>
        log.some((line) => line.includes('DRAIN: refusing publishes, 1 messages left')),
      )
      assert.equal(child.exitCode, null)
      if (ending === 'complete') client.finish(message!)
      else child.kill('SIGTERM')
      const [code] = (await exited) as [number | null]
      assert.equal(code, expected, log.join('\n'))
      assert.ok(log.some((line) => line.includes(`DRAIN: ${ending}`)))
    })
  }
})
