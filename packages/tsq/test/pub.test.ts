import assert from 'node:assert/strict'
import { execFile, spawnSync } from 'node:child_process'
import path from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'

import { Nsqd } from '@tsq/nsqd'
import { TempFolder } from '@tsq/testing'

const TSQ = path.resolve(import.meta.dirname, '../../bin/tsq.js')

test('tsq pub says what is wrong with a name, and nothing of nsqd', () => {
  const args = [TSQ, 'pub', '--nsqd-tcp-address=127.0.0.1:1', 'bad topic', 'x']
  const { status, stderr } = spawnSync(process.execPath, args, { encoding: 'utf8' })
  assert.equal(status, 1)
  assert.match(stderr, /^tsq pub: topic name "bad topic" is not valid: 1 to 64 letters, [^\n]+\n$/)
  assert.doesNotMatch(stderr, /running/)
})

test('tsq pub gives a message its key, id, time to live and headers', async () => {
  using folder = new TempFolder('pub')
  const ports = { tcpAddress: '127.0.0.1:0', httpAddress: '127.0.0.1:0' }
  await using nsqd = await Nsqd.start({ dataPath: folder.path, ...ports })
  const pub = (...words: string[]): Promise<unknown> => {
    const args = [TSQ, 'pub', `--nsqd-tcp-address=${nsqd.tcpAddress}`, ...words]
    return promisify(execFile)(process.execPath, args)
  }
  await pub('--key=c7', '--id=i', '--ttl=1m', '--header=source: web', '--header=a:', 't', 'x')
  const answer = await fetch(`http://${nsqd.httpAddress}/peek?topic=t`)
  const { messages } = (await answer.json()) as { messages: readonly { headers: unknown }[] }
  assert.deepEqual(
    messages.map(({ headers }) => headers),
    [{ source: 'web', a: '', '##key': 'c7', '##id': 'i', '##ttl': '60000' }],
  )
  await assert.rejects(pub('--id=i', 't', 'x', 'y'), /--id is for a single message/)
  await assert.rejects(pub('--header=source', 't', 'x'), /--header must be "name: value"/)
})
