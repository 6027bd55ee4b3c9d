// Real clients use an application behind nginx. The capture of that is replayed to other instances.

import assert from 'node:assert/strict'
import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, existsSync, openSync, readFileSync } from 'node:fs'
import { test, type TestContext } from 'node:test'
import { promisify } from 'node:util'

import { commandMissing, scriptOf, TempFolder, until, whyNoCapture } from '@tsq/testing'

import { CHROMIUM, useShop } from './clients.ts'
import { Shop } from './shop.ts'

const run = promisify(execFile)
const TSQ = scriptOf('tsq')
/** The path of a goreplay binary adds the tests that exchange files with it. */
const GOREPLAY = process.env['TSQ_GOREPLAY']
const COMPARE = ['--speed=max', '--compare', '--compare-header=Cache-Control', '--ignore=meta.time']
const TOOLS = {
  nginx: 'nginx',
  tshark: 'tshark',
  curl: 'curl',
  python3: 'python3',
  go: 'golang',
  [CHROMIUM]: 'chromium',
}

const skip =
  whyNoCapture() ||
  (Object.entries(TOOLS)
    .map(([tool, name]) => commandMissing(tool, `apt-get install ${name}`))
    .find(Boolean) ??
    false)

function tsq(...words: string[]): Promise<{ code: unknown; stdout: string; stderr: string }> {
  return new Promise((resolve) => {
    execFile(process.execPath, [TSQ, ...words], (error, stdout, stderr) =>
      resolve({ code: error?.code ?? 0, stdout, stderr }),
    )
  })
}

async function capture(shop: Shop, file: string, folder: TempFolder): Promise<void> {
  const output = openSync(file, 'w')
  const flags = ['-i', 'lo', '-B', '32768', '-U', '-w', '-', `tcp port ${shop.port}`]
  const tcpdump = spawn('tcpdump', flags, { stdio: ['ignore', output, 'pipe'] })
  const closed = once(tcpdump, 'close')
  try {
    await once(tcpdump.stderr!, 'data')
    await useShop(shop.url, folder)
    await until('the last response is captured', () =>
      /orders\?last[^]*"meta"[^]*\r\n0\r\n\r\n/.test(readFileSync(file, 'latin1')),
    )
  } finally {
    tcpdump.kill('SIGINT')
    await closed
    closeSync(output)
  }
}

const isWrite = (line: string): boolean => !/^(?:GET|HEAD) /.test(line)

/** Reads between two writes may arrive in any order. */
async function assertSame(copy: Shop, original: Shop): Promise<void> {
  const log = original.accessLog
  await until('nginx has logged every request', () => copy.accessLog.length >= log.length)
  assert.deepEqual(copy.accessLog.toSorted(), log.toSorted())
  assert.deepEqual(copy.accessLog.filter(isWrite), log.filter(isWrite))
  assert.deepEqual([copy.orders, copy.files], [original.orders, original.files])
}

async function replayAndCompare(file: string, original: Shop): Promise<void> {
  await using copy = await Shop.start()
  const { code, stdout, stderr } = await tsq('replay', file, `--to=${copy.url}`, ...COMPARE)
  assert.equal(code, 0, stdout + stderr)
  const log = original.accessLog
  assert.match(stderr, new RegExp(`${log.length} requests, ${log.filter(isWrite).length} of them`))
  assert.match(stdout, new RegExp(`^${log.length} responses compared, 0 different`, 'm'))
  await assertSame(copy, original)
}

async function withGoreplay(flags: string[], isDone: () => Promise<void>): Promise<void> {
  const child = spawn(GOREPLAY!, flags, { stdio: 'ignore' })
  const closed = once(child, 'close')
  try {
    await isDone()
  } finally {
    child.kill('SIGTERM')
    await closed
  }
}

async function testGoreplay(t: TestContext, original: Shop, folder: TempFolder): Promise<void> {
  await t.test('goreplay replays our file', async () => {
    const file = folder.at('ours.gor.gz')
    await tsq(
      'recording',
      'convert',
      folder.at('shop.tsqrec'),
      '--keep-credentials',
      `--output=${file}`,
    )
    await using copy = await Shop.start()
    const flags = [
      `--input-file=${file}|1000%`,
      `--output-http=${copy.url}`,
      '--output-http-workers=1',
    ]
    await withGoreplay(flags, () =>
      until('it has sent all', () => copy.accessLog.length >= original.accessLog.length, {
        timeoutMs: 60_000,
      }),
    )
    assert.deepEqual([copy.orders, copy.files], [original.orders, original.files])
  })

  await t.test("we replay goreplay's file", async () => {
    const file = folder.at('theirs.gor')
    await using source = await Shop.start()
    const flags = [
      `--input-raw=lo:${source.port}`,
      '--input-raw-track-response',
      '--input-raw-override-snaplen',
      '--input-raw-buffer-size=32mb',
      `--output-file=${file}`,
      '--output-file-append',
    ]
    const isWritten = async (mark: string): Promise<boolean> => {
      await (await fetch(`${source.url}/orders?${mark}`)).text()
      return existsSync(file) && readFileSync(file, 'latin1').includes(`/orders?${mark}`)
    }
    await withGoreplay(flags, async () => {
      await until('it captures', () => isWritten('start'))
      // goreplay ends a chunked body at any packet that ends like the last chunk.
      await useShop(source.url, folder, 'plain text\n')
      await until('it has written all', () => isWritten('end'))
    })
    await using copy = await Shop.start()
    const { code, stdout, stderr } = await tsq('replay', file, `--to=${copy.url}`, ...COMPARE)
    assert.equal(code, 0, stdout + stderr)
    assert.deepEqual([copy.orders, copy.files], [source.orders, source.files])
  })
}

test('traffic of curl, Chromium, Go and Python through nginx', { skip }, async (t) => {
  using folder = new TempFolder('http-replay')
  await using original = await Shop.start()
  const [packets, recording] = [folder.at('shop.pcap'), folder.at('shop.tsqrec')]
  await capture(original, packets, folder)
  const flags = ['--protocol=http', `--port=${original.port}`, '--keep-credentials', '--strict']
  const recorded = await tsq('record', ...flags, packets, `--output=${recording}`)
  assert.equal(recorded.code, 0, recorded.stderr)

  await t.test("its requests and responses are tshark's", async () => {
    const fields = ['-T', 'fields', '-e', 'http.request.method', '-e', 'http.response.code']
    const decoding = ['-n', '-r', packets, '-d', `tcp.port==${original.port},http`]
    const { stdout } = await run('tshark', [...decoding, '-Y', 'http', ...fields])
    const theirs = stdout.split(/[\s,]+/).filter((word) => word !== '' && word !== '100')
    const lines = (await tsq('recording', 'cat', recording)).stdout.trim().split('\n')
    const ours = lines.flatMap((line) => {
      const { request, response } = JSON.parse(line) as {
        request: { method: string }
        response: { status: number }
      }
      return [request.method, String(response.status)]
    })
    assert.deepEqual(ours.toSorted(), theirs.toSorted())
    assert.equal(lines.length, original.accessLog.length)
  })

  await t.test('a second instance gets the same access log and state', () =>
    replayAndCompare(recording, original),
  )

  await t.test('--compare finds three planted regressions and nothing else', async () => {
    await using changed = await Shop.start(true)
    const { code, stdout } = await tsq('replay', recording, `--to=${changed.url}`, ...COMPARE)
    assert.equal(code, 1)
    assert.deepEqual(stdout.match(/^\S.* of \d+ different$|^ {2}\S.*?: \d+/gm), [
      'GET /orders/:id: 5 of 15 different',
      '  $.total: 5',
      'GET /orders: 2 of 2 different',
      '  header cache-control: 2',
      'DELETE /orders/:id: 1 of 2 different',
      '  status 404 → 500: 1',
    ])
  })

  if (GOREPLAY !== undefined) await testGoreplay(t, original, folder)
})
