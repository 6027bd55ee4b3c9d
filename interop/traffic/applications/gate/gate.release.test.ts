// Records a real application from Chromium, and runs the command of the guide "Test a new version": on the unchanged
// version, which must always pass, and behind a proxy that plants regressions. The capture needs root.
//
// All but Django must be on the PATH: see install_applications in .ci/common.sh. TSQ_GATE_RUNS sets the number of unchanged runs.

import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, writeFileSync } from 'node:fs'
import { createServer, request } from 'node:http'
import type { AddressInfo } from 'node:net'
import { buffer } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'
import { brotliCompressSync, brotliDecompressSync, gunzipSync, gzipSync } from 'node:zlib'

import { TempFolder } from '@tsq/testing'

import { prepareOrSkip } from '../../../skip.ts'
import { browserMissing, launchBrowser, start, TSQ, tsq } from '../programs.ts'
import { djangoAdmin } from './django.ts'
import { gitea } from './gitea.ts'
import { miniflux } from './miniflux.ts'
import { pocketbase } from './pocketbase.ts'
import { type Regression, type Server, type Site, USERS } from './site.ts'

const SITES: Readonly<Record<string, (snapshot: string, t: TestContext) => Promise<Site>>> = {
  django: djangoAdmin,
  gitea,
  miniflux,
  pocketbase,
}
const GUIDE = '--speed=max --correlate --compare-header=all --strict --accept-unreplayable'
const RUNS = Number(process.env['TSQ_GATE_RUNS'] ?? 10)
const BROWSER_TIMEOUT_MS = 120_000

type Coder = (bytes: Buffer) => Buffer
const unchanged: Coder = (bytes) => bytes
const CODINGS: Readonly<Record<string, readonly [Coder, Coder]>> = {
  gzip: [gunzipSync, gzipSync],
  br: [brotliDecompressSync, brotliCompressSync],
}

async function record(site: Site, folder: TempFolder): Promise<void> {
  await using server = await site.serve(mkdtempSync(folder.at('recorded')))
  await using browser = await launchBrowser()
  const open = async () => {
    const page = await browser.newPage({ baseURL: `http://127.0.0.1:${server.port}` })
    page.setDefaultTimeout(BROWSER_TIMEOUT_MS)
    return page
  }
  const earlier = await open()
  await site.logIn(earlier, USERS.at(-1)!)
  const flags = `record --protocol=http -i lo --port=${server.port}`.split(' ')
  const output = `--output=${folder.at('all.tsqrec')}`
  await using _recorder = await start([process.execPath, TSQ, ...flags, output], /press Ctrl-C/)
  await Promise.all(USERS.slice(0, -1).map(async (user) => site.use(await open(), user)))
  await site.browse(earlier)
}

async function planting(regressions: readonly Regression[], { port }: Server): Promise<Server> {
  const proxy = createServer((incoming, outgoing) => {
    const { method, url: path, headers } = incoming
    const planted = regressions.find((one) => one.request.test(`${method} ${path}`))
    const upstream = request(
      { host: '127.0.0.1', port, method, path, headers, agent: false },
      (reply) => {
        if (planted === undefined) {
          // An event stream may have no body yet.
          outgoing.writeHead(reply.statusCode!, reply.rawHeaders).flushHeaders()
          reply.pipe(outgoing)
          return
        }
        void buffer(reply).then((bytes) => {
          const [decode, encode] = CODINGS[reply.headers['content-encoding'] ?? ''] ?? [
            unchanged,
            unchanged,
          ]
          const text = decode(bytes).toString().replace(planted.text, planted.replacement)
          delete reply.headers['content-length']
          return outgoing.writeHead(reply.statusCode!, reply.headers).end(encode(Buffer.from(text)))
        })
      },
    )
    incoming.pipe(upstream).on('error', () => outgoing.destroy())
    outgoing.on('close', () => upstream.destroy())
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return {
    port: (proxy.address() as AddressInfo).port,
    [Symbol.asyncDispose]: async () => proxy.close().closeAllConnections(),
  }
}

async function replay(site: Site, folder: TempFolder, isPlanted: boolean) {
  using copies = new TempFolder('gate-copies')
  const serve = () => site.serve(mkdtempSync(copies.at('copy')))
  await using target = await serve()
  await using first = await serve()
  await using second = await serve()
  await using proxy = isPlanted ? await planting(site.regressions, target) : undefined
  return await tsq(
    'replay',
    folder.at('all.tsqrec'),
    `--to=http://127.0.0.1:${(proxy ?? target).port}`,
    `--baseline=http://127.0.0.1:${first.port}`,
    `--second-baseline=http://127.0.0.1:${second.port}`,
    `--credentials=${folder.at('users.json')}`,
    // The recorded port may have been given to one of them since.
    '--same-cluster',
    ...GUIDE.split(' '),
    ...site.rules,
  )
}

const summaryOf = (report: string): string => /.*responses compared.*/.exec(report)?.[0] ?? ''
const options = {
  skip: process.getuid?.() === 0 ? browserMissing() : 'needs root',
  timeout: 1_800_000,
}

for (const [name, prepare] of Object.entries(SITES)) {
  test(`the guide's command on ${name}`, options, async (t) => {
    using folder = new TempFolder('gate')
    const site = await prepareOrSkip(t, () => prepare(mkdtempSync(folder.at('snapshot')), t))
    if (site === undefined) return
    const accounts = USERS.map((user) => site.accountOf(user))
    writeFileSync(folder.at('users.json'), JSON.stringify(accounts))
    await record(site, folder)
    await t.test(`${name}: finds the planted regressions`, async (part) => {
      const { code, output } = await replay(site, folder, true)
      assert.equal(code, 1, output)
      for (const { replacement } of site.regressions)
        assert.match(output, new RegExp(`replayed .*${replacement}`), output)
      part.diagnostic(summaryOf(output))
    })
    for (let run = 1; run <= RUNS; run++) {
      await t.test(`${name}: passes the unchanged version, run ${run}`, async (part) => {
        const { code, output } = await replay(site, folder, false)
        assert.equal(code, 0, output)
        part.diagnostic(summaryOf(output))
      })
    }
  })
}
