// docs/guides/migrate/replicate-a-topic.md, done by its own commands: three nodes of NSQ 1.3.0 come to replicate their
// invoices. One machine is restarted, and another is destroyed and replaced.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { findFreePort, until } from '@tsq/testing'
import { buildNatsServer } from '../build.ts'
import { ReferenceDaemon } from '../daemons/discovery.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { GuideNode } from './guide-node.ts'
import { arrival, consume, post } from './traffic.ts'

const HOSTS = ['10.0.0.11', '10.0.0.12', '10.0.0.13']
const PORTS = ['4150', '4151', '4222', '6222', '8222']
const CHANNELS = { invoices: 'billing', clicks: 'stats' }
const options = {
  timeout: 15 * 60_000,
  skip: process.platform !== 'linux' && "The guide's commands are for Linux.",
}

void test('the guide replicates invoices, which then outlive their machine', options, async (t) => {
  const lookupd = await prepareOrSkip(t, () => ReferenceDaemon.start('nsqlookupd'))
  if (lookupd === undefined) return
  t.after(() => lookupd[Symbol.asyncDispose]())
  const [addresses, nats] = [await localAddresses(), await buildNatsServer()]
  const nodes: GuideNode[] = []
  for (const host of HOSTS) {
    const localize = (commands: string): string =>
      commands
        .replaceAll(/(?:0\.0\.0\.0|127\.0\.0\.1):(\d{4})\b/g, `${host}:$1`)
        .replaceAll(/10\.0\.0\.1\d:\d{4}\b/g, (address) => addresses.get(address)!)
        .replaceAll('/usr/local/bin/nats-server', nats)
        .replace(/^id=1 /m, `id=${host.slice(-2)} `)
        .replaceAll('--retry 600', '--retry 60')
        .replaceAll('$(hostname)', `host-${host.slice(-2)}`)
    nodes.push(await GuideNode.start(t, lookupd, localize))
  }
  const [first, restarted, lost] = nodes as [GuideNode, GuideNode, GuideNode]
  const invoices: string[] = []
  const publishEverywhere = async (): Promise<void> => {
    for (const { httpAddress } of nodes) {
      const bodies = Array.from({ length: 200 }, (_, i) => `invoice ${invoices.length + i}`)
      for (const topic of Object.keys(CHANNELS))
        assert.ok(await post(`http://${httpAddress}/mpub?topic=${topic}`, bodies.join('\n')))
      invoices.push(...bodies)
    }
  }
  for (const { httpAddress } of nodes) {
    for (const [topic, channel] of Object.entries(CHANNELS)) {
      await until('nsqd answers', () => post(`http://${httpAddress}/topic/create?topic=${topic}`))
      assert.ok(
        await post(`http://${httpAddress}/channel/create?topic=${topic}&channel=${channel}`),
      )
    }
  }
  assert.ok(
    await post(`http://${first.httpAddress}/channel/create?topic=clicks&channel=archive-11`),
  )
  await publishEverywhere()

  const [replace, startNats, replicate, create, mark, check, restart, status, rejoin, ...rest] =
    readBlocks()
  assert.deepEqual(rest, [])
  for (const step of [replace!, startNats!, replicate!]) {
    for (const node of nodes) await node.run(t, step)
  }
  await first.run(t, create!)
  const exports = `${/^export .*/m.exec(create!)![0]}\n`
  await first.run(t, exports + mark!)
  const runCheck = (): Promise<void> => first.run(t, exports + check!)
  const passes = (): Promise<boolean> =>
    runCheck().then(
      () => true,
      () => false,
    )
  // The check also fails in the seconds in which nsqd first reads the age of a backlog. The last run shows why it fails.
  const untilHealthy = (): Promise<unknown> =>
    until('the check passes', passes, { timeoutMs: 30_000, everyMs: 1_000 }).catch(runCheck)
  await publishEverywhere()
  await untilHealthy()
  await restarted.run(t, exports + restart!)
  await publishEverywhere()

  await lost.destroy()
  const billing = await consume(t, lookupd, 'invoices', 'billing')
  await arrival(invoices, { billing })
  await assert.rejects(
    first.run(t, exports + status!),
    /is down\. .* replicated .* Local topics, such as clicks, are not replicated/,
  )
  await assert.rejects(runCheck(), /missing: /)

  await lost.run(t, exports + rejoin!)
  const stats = await (await fetch(`http://${lost.httpAddress}/stats`)).text()
  for (const name of Object.entries(CHANNELS).flat())
    assert.match(stats, new RegExp(`\\[${name} *\\]`))
  await publishEverywhere()
  await arrival(invoices, { billing })
  await untilHealthy()
})

/** A free local address for each `host:port` of the guide. */
async function localAddresses(): Promise<ReadonlyMap<string, string>> {
  const addresses = new Map<string, string>()
  for (const host of HOSTS) {
    for (const port of PORTS) addresses.set(`${host}:${port}`, `127.0.0.1:${await findFreePort()}`)
  }
  return addresses
}

function readBlocks(): string[] {
  const file = join(repositoryFolder, 'docs/guides/migrate/replicate-a-topic.md')
  return Array.from(readFileSync(file, 'utf8').matchAll(/^```sh\n(.*?)^```$/gms), (one) => one[1]!)
}
