// Applications that import tsq build with their bundler's default settings, and then run.

import assert from 'node:assert/strict'
import { cpSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, test } from 'node:test'

import { DaemonProcess, findFreePort, until } from '@tsq/testing'

import { repositoryFolder } from '../folders.ts'
import { Machine } from './machine.ts'

const TOOLS = 'esbuild@0.28.2 next@16.5.3 react@19 react-dom@19 vite@8.3.8'
const PACKAGES = ['.', 'packages/protocol', 'packages/client']
const RESULT = 'function function added added'

/** The embedded broker and snappy both load native addons. */
const application = ({ httpAddress, tcpAddress }: DaemonProcess): string => `
import * as client from '@tsq/client'
import * as tsq from 'tsq'
import { Memberlist } from 'tsq/memberlist'
import nsq from 'tsq/nsqjs'

export async function addJob(connection = '${httpAddress}') {
  const queue = new tsq.Queue('mail', { connection })
  const { status } = await queue.add({})
  await queue.close()
  return status
}

export async function useAll() {
  for (const { Producer } of [tsq, client]) {
    const producer = new Producer({ nsqd: '${tcpAddress}', snappy: true })
    await producer.publish('orders', 'order 1')
    await producer.close()
  }
  const broker = await tsq.openBroker({ inMemory: true })
  const seen = [typeof Memberlist, typeof nsq.Reader, await addJob(), await addJob(broker)]
  await broker.close()
  return seen.join(' ')
}
`

const machine = new Machine()
let nsqd: DaemonProcess

before(async () => {
  const folders = PACKAGES.map((name) => `'${join(repositoryFolder, name)}'`).join(' ')
  await machine.run(`npm pack --silent --ignore-scripts ${folders}`)
  await machine.run(`npm install --ignore-scripts ${TOOLS} ./*.tgz`)
  const tsq = machine.folder.at('app/node_modules/.bin/tsq')
  const addresses = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  nsqd = new DaemonProcess([tsq, 'nsqd', ...addresses, `--data-path=${machine.folder.path}`])
  await nsqd.listening()
  machine.write('application.mjs', application(nsqd))
  for (const name of ['useAll', 'addJob']) {
    const program = `import { ${name} } from './application.mjs'\n${name}().then(console.log)`
    machine.write(`${name}.mjs`, program)
  }
})

after(async () => {
  await nsqd?.stop()
  machine[Symbol.dispose]()
})

for (const [format, extension] of Object.entries({ esm: 'mjs', cjs: 'cjs' })) {
  test(`esbuild bundles it as ${format}, and adding a job needs no node_modules`, async () => {
    const flags = `--bundle --platform=node --format=${format} --out-extension:.js=.${extension}`
    await machine.run(`esbuild ${flags} --outdir=out useAll.mjs addJob.mjs`)
    assert.equal(await machine.run(`node out/useAll.${extension}`), `${RESULT}\n`)
    const alone = machine.folder.at(`alone.${extension}`)
    cpSync(machine.folder.at(`app/out/addJob.${extension}`), alone)
    assert.equal(await machine.run(`node '${alone}'`), 'added\n')
  })
}

test('Vite builds it for a server, as a dependency and bundled', async () => {
  machine.write('bundled.config.mjs', 'export default { ssr: { noExternal: true } }')
  for (const flags of ['', '--config bundled.config.mjs']) {
    await machine.run(`vite build ${flags} --ssr useAll.mjs --outDir vite`)
    assert.equal(await machine.run('node vite/useAll.mjs'), `${RESULT}\n`)
  }
})

test('Next.js builds a route that uses it', async () => {
  const route = `import { useAll } from '../../application.mjs'
export const POST = async () => new Response(await useAll())`
  machine.write('app/jobs/route.js', route)
  machine.write('app/layout.js', 'export default ({ children }) => <html>{children}</html>')
  const next = ['env', 'NEXT_TELEMETRY_DISABLED=1', machine.folder.at('app/node_modules/.bin/next')]
  await machine.run(`${next.join(' ')} build`)
  const port = await findFreePort()
  const start = ['start', machine.folder.at('app'), '--hostname=127.0.0.1', `--port=${port}`]
  // DaemonProcess reads only standard error.
  await using server = new DaemonProcess(['sh', '-c', 'exec "$@" >&2', 'sh', ...next, ...start])
  await until('it is ready', () => server.output.includes('Ready'), { timeoutMs: 60_000 })
  const response = await fetch(`http://127.0.0.1:${port}/jobs`, { method: 'POST' })
  assert.equal(await response.text(), RESULT, server.output)
})
