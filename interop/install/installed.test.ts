// Uses the package that the README's commands install, in a project outside the checkout that has none of the
// workspace's packages. It is packed from the working tree; release.ts tests the git URL itself.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import { after, before, test } from 'node:test'

import { DaemonProcess } from '@tsq/testing'
import { postgresMissing } from '@tsq/testing/postgres'

import type * as Guide from '../../e2e/guides/guide.ts'
import type * as Examples from '../../scripts/manual/examples.ts'
import { repositoryFolder } from '../folders.ts'
import { prepareOrSkip } from '../skip.ts'
import { Machine } from './machine.ts'
import { installRuntime } from './node-versions.ts'
import { useShop } from './shop.ts'
import { SMOKE_RESULT, smokeProgram } from './smoke.ts'
import { readFileSync } from 'node:fs'

const { GUIDE_EXAMPLES, GUIDES, runExamples, typeCheck } = (await import(
  join(repositoryFolder, 'scripts/dist/manual/examples.js')
)) as typeof Examples
const { followGuide } = (await import(
  join(repositoryFolder, 'e2e/dist/guides/guide.js')
)) as typeof Guide

const TOOLS = '@types/node@26.6.13 getstream@8.15.0 jest@30.5.2 pg@8.23.1 zod@4.6.7'
const { platform, arch } = process
/** Their makers' packages. */
const RUNTIMES = [
  {
    name: 'bun',
    from: `@oven/bun-${platform}-${arch.replace('arm64', 'aarch64')}@1.5.0`,
    command: 'bin/bun --no-install',
  },
  {
    name: 'deno',
    from: `@deno/${platform}-${arch}${platform === 'linux' ? '-glibc' : ''}@2.9.6`,
    command: 'deno run --allow-all --cached-only',
  },
]

const machine = new Machine()
const modules = machine.folder.at('app/node_modules')
const tsq = join(modules, '.bin/tsq')
let nsqd: DaemonProcess

before(async () => {
  const tarball = await machine.run(`npm pack --silent --ignore-scripts '${repositoryFolder}'`)
  await machine.run(`npm install --ignore-scripts ${TOOLS} ./${tarball.trim()}`)
  const addresses = ['--tcp-address=127.0.0.1:0', '--http-address=127.0.0.1:0']
  nsqd = new DaemonProcess([tsq, 'nsqd', ...addresses, `--data-path=${machine.folder.path}`])
  await nsqd.listening()
})

after(async () => {
  await nsqd?.stop()
  machine[Symbol.dispose]()
})

/** Returns the standard output. */
function runSmoke(command: string, file: string): Promise<string> {
  machine.write(file, smokeProgram(file, nsqd.tcpAddress))
  return machine.run(`${command} ${file}`)
}

test('the examples of the guides compile in strict mode and do what they say', async () => {
  const folder = machine.folder.at('app/examples')
  typeCheck(folder, GUIDES)
  await runExamples(folder, tsq, GUIDE_EXAMPLES)
})

test("the README's examples do what they say", () => machine.runReadmeExamples())

test('a guide with a program among its commands works', (t) =>
  followGuide(t, 'build/order-and-duplicates.md', { modules }))

test('the example application works', { skip: postgresMissing() }, () => useShop(machine))

test('Node imports and requires every entry point, and gets the same classes', async () => {
  for (const file of ['node.mjs', 'node.cjs']) {
    assert.equal(await runSmoke('node', file), `${SMOKE_RESULT}\n`)
  }
  const same = "import('tsq').then((m) => console.log(m.NsqError === require('tsq').NsqError))"
  assert.equal(await machine.run(`node --eval "${same}"`), 'true\n')
})

test('Jest loads every entry point without configuration, and in its ES module mode', async () => {
  const jest = `jest --cacheDirectory=${machine.folder.at('jest')}`
  await runSmoke(jest, 'jest.test.cjs')
  await runSmoke(`NODE_OPTIONS=--experimental-vm-modules ${jest}`, 'jest.test.mjs')
})

test('tsq/otel loads in both builds once its optional peer is installed', async () => {
  await assert.rejects(machine.run(`node --eval "require('@opentelemetry/api')"`))
  // npm has the workspace's version in its cache.
  const manifest = JSON.parse(readFileSync(join(repositoryFolder, 'package.json'), 'utf8'))
  const version = manifest.devDependencies['@opentelemetry/api']
  await machine.run(`npm install --ignore-scripts @opentelemetry/api@${version}`)
  const code =
    "const p = new (require('tsq').Producer)({ nsqd: 'a:1', tracing: require('tsq/otel').tracing() })"
  machine.write('otel.cjs', code)
  machine.write('otel.test.cjs', `test('tsq/otel', () => { ${code} })`)
  await machine.run('node otel.cjs')
  await machine.run(`jest --cacheDirectory=${machine.folder.at('jest')} otel.test.cjs`)
})

for (const { name, from, command } of RUNTIMES) {
  test(`the client and the embedded broker run on ${name}`, async (t) => {
    const cached = `${name}-${from.split('@').at(-1)}`
    const folder = await prepareOrSkip(t, () => installRuntime(cached, name, from))
    if (folder === undefined) return
    assert.equal(await runSmoke(`${folder}/${command}`, `${name}.mjs`), `${SMOKE_RESULT}\n`)
  })
}
