// Every command once as a real process. Daemons and tools parse their own flags, so they start twice.

import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { Queue } from '../src/index.ts'
import { commands, loadCommands } from '../src/manual.ts'
import { spawnTsq, startNsqd, tsq, tsqIntoClosedPipe, wordsOf } from './support/tsq.ts'

for (const { name, command } of await loadCommands(commands)) {
  if (!name.startsWith('tsq')) continue
  const path = name.split(' ').slice(1)
  test(`${name}: an unknown flag and a closed pipe`, async (t) => {
    const unknown = await (command && 'main' in command ? spawnTsq : tsq)(...path, '--no-such-flag')
    assert.equal(unknown.code, 2)
    const words = ['--help']
    if (command && 'nsqds' in command.options) {
      const { httpAddress, broker } = await startNsqd(t)
      const url = `http://${httpAddress}/pub?topic=orders&answer=id`
      const id = await (await fetch(url, { method: 'POST', body: 'm' })).text()
      broker.find('orders')!.channel('billing' as never)
      if (path[0] === 'schedule') {
        const body = JSON.stringify({ every: '24h', body: 'm' })
        const set = `http://${httpAddress}/schedule?name=nightly&topic=reports`
        assert.equal((await fetch(set, { method: 'PUT', body })).status, 200)
      }
      if (['replace', 'list', 'promote', 'rerun'].includes(path[0]!)) {
        const set = `http://${httpAddress}/topic/settings?topic=mail`
        const body = JSON.stringify({ dedupe_by: 'id', track_ids: true, keep_finished: '1d' })
        await fetch(`http://${httpAddress}/topic/create?topic=mail`, { method: 'POST' })
        assert.equal((await fetch(set, { method: 'PUT', body })).status, 200)
        broker.find('mail')!.channel('workers' as never)
      }
      if (path[0] === 'promote') {
        const add = `http://${httpAddress}/pub?topic=mail&id=trial-17&defer=60000`
        assert.equal((await fetch(add, { method: 'POST', body: 'm' })).status, 200)
      }
      if (path[0] === 'rerun') {
        for (const target of ['pub?id', 'message/cancel?publish_id']) {
          const request = `http://${httpAddress}/${target}=receipt-17&topic=mail`
          const body = target === 'pub?id' ? 'm' : null
          assert.equal((await fetch(request, { method: 'POST', body })).status, 200)
        }
      }
      if (['result', 'watch'].includes(path[0]!)) {
        await using queue = new Queue('reports', { connection: httpAddress, keepResults: true })
        queue.work(() => 'done')
        await queue.add(1, { id: 'report-7' })
        await queue.result('report-7')
      }
      if (path[0] === 'queue-schedule') {
        await using queue = new Queue('digests', { connection: httpAddress })
        await queue.schedule('digest:7', { every: '24h', data: 7 })
      }
      const example = command.examples[0]!.replace(/--lookupd\S+/, '')
        .replace(/\w{16}/, id)
        .replace('c:4151', httpAddress)
      words.splice(0, 1, ...wordsOf(example), `--nsqd-http-address=${httpAddress}`)
      if (path[0] === 'apply') {
        const folder = new TempFolder('apply')
        t.after(() => folder[Symbol.dispose]())
        words[0] = join(folder.path, 'topology.toml')
        writeFileSync(words[0], '[topics.orders.channels.billing]\n')
      }
      if (['drain', 'ok-to-stop'].includes(path[0]!))
        words.push(`--nsqd-http-address=${(await startNsqd(t)).httpAddress}`)
    }
    const closed = await tsqIntoClosedPipe(...path, ...words)
    // Only a replicated node can have a copy to drop.
    if (name === 'tsq stranded drop') assert.match(closed.err, /no nsqd has copy/)
    else if (name === 'tsq forget') assert.match(closed.err, /remembers no node lost:4151/)
    else if (name === 'tsq cluster grow') assert.match(closed.err, /all topics are local/)
    else assert.equal(closed.code, 0, closed.err)
    assert.doesNotMatch(unknown.err + closed.err, /EPIPE|^ {4}at /m)
  })
}

test('tsq --version: a closed pipe', async () => {
  assert.deepEqual(await tsqIntoClosedPipe('--version'), { code: 0, out: '', err: '' })
})
