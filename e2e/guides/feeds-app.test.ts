// The web app of the guide "Activity feeds in an afternoon", as it stands there, used over HTTP.

import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { DaemonProcess, findFreePort, TempFolder, until } from '@tsq/testing'

const ROOT = path.resolve(import.meta.dirname, '../../..')
const TSQ = path.join(ROOT, 'packages/tsq/bin/tsq.js')

/** All that stands in blocks of one language, one below the other. */
function blocksOf(guide: string, language: string): string {
  const blocks = guide.matchAll(new RegExp(`^\`\`\`${language}\n(.*?)^\`\`\``, 'gms'))
  return [...blocks].map(([, block]) => block).join('\n')
}

test('people follow, post and like in the app of the guide', async (t) => {
  const guide = readFileSync(path.join(ROOT, 'docs/guides/feeds/feeds-app.md'), 'utf8')
  const folder = new TempFolder('feeds-app')
  t.after(() => folder[Symbol.dispose]())
  symlinkSync(path.join(ROOT, 'node_modules'), folder.at('node_modules'))
  writeFileSync(folder.at('feeds.toml'), blocksOf(guide, 'toml'))
  writeFileSync(folder.at('app.mjs'), blocksOf(guide, 'mjs'))

  const start = async (words: readonly string[], awaited: ('TCP' | 'HTTP')[]) => {
    const flags = ['--http-address=127.0.0.1:0', `--data-path=${folder.path}`]
    const daemon = new DaemonProcess([process.execPath, TSQ, ...words, ...flags], awaited)
    t.after(() => daemon.stop())
    await daemon.listening()
    return daemon
  }
  const nsqd = await start(['nsqd', '--tcp-address=127.0.0.1:0'], ['TCP', 'HTTP'])
  const feeds = await start(
    ['feeds', `--config=${folder.at('feeds.toml')}`, `--nsqd-tcp-address=${nsqd.tcpAddress}`],
    ['HTTP'],
  )
  const port = await findFreePort()
  const app = spawn(process.execPath, [folder.at('app.mjs')], {
    env: { ...process.env, PORT: String(port), FEEDS: `http://${feeds.httpAddress}` },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  t.after(() => app.kill())
  await once(app.stdout, 'data')

  const send = async (address: string, fields?: Record<string, string>): Promise<string> => {
    const post = { method: 'POST', body: new URLSearchParams(fields) }
    const response = await fetch(`http://127.0.0.1:${port}/${address}`, fields && post)
    const text = await response.text()
    assert.equal(response.status, 200, text)
    return text
  }
  /** Posts reach followers a little later. */
  const seen = async (address: string, expected: RegExp): Promise<string> => {
    let text = ''
    await until(`${address} shows ${expected.source}`, async () => {
      text = await send(address)
      return expected.test(text)
    })
    return text
  }

  await send('follow?user=anna', { name: 'bob' })
  await send('post?user=bob', { text: 'Soup & bread' })
  await send('post?user=bob', { text: 'Rain' })
  const newest = await seen('?user=anna', /Rain.*Soup &#38; bread/s)
  const soup = /Soup .*?value="(?<id>[^"]+)"/s.exec(newest)!.groups!['id']!
  await send('like?user=anna', { id: soup })
  await seen('?user=anna&best', /♥ 1.*Rain/s)
  await seen('?user=bob', /anna liked your post, anna follows you/)
})
