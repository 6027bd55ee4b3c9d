import assert from 'node:assert/strict'
import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { text } from 'node:stream/consumers'
import { test, type TestContext } from 'node:test'

import { isPassword, parsePasswordHash } from '@tsq/daemon'

import { NOBODY } from './support/admin.ts'

const ENTRY = new URL('../src/index.js', import.meta.url).href
const CODE = `import { main } from ${JSON.stringify(ENTRY)}; await main(process.argv.slice(1))`

function start(t: TestContext, args: readonly string[]): ChildProcess {
  const child = spawn(process.execPath, ['--input-type=module', '--eval', CODE, '--', ...args], {
    stdio: ['pipe', 'pipe', 'pipe'],
  })
  t.after(() => child.kill('SIGKILL'))
  return child
}

async function outcome(t: TestContext, args: readonly string[], input: string | Buffer = '') {
  const child = start(t, args)
  child.stdin!.end(input)
  const [out, err] = [text(child.stdout!), text(child.stderr!)]
  const [code] = (await once(child, 'exit')) as [number | null]
  return { code, out: await out, err: await err }
}

test('version, help and startup errors', async (t) => {
  const [version, help, nobody, both] = await Promise.all([
    outcome(t, ['-version']),
    outcome(t, ['--help']),
    outcome(t, []),
    outcome(t, [`--lookupd-http-address=${NOBODY}`, `--nsqd-http-address=${NOBODY}`]),
  ])
  assert.equal(version.code, 0)
  assert.match(version.out, /^nsqadmin v1\.3\.0 \(.*\)\n$/)
  assert.match(help.err, /notification-http-endpoint/)
  assert.equal(nobody.code, 1)
  assert.match(
    nobody.err,
    /FATAL: failed to instantiate nsqadmin - --nsqd-http-address or --lookupd-http-address required\n$/,
  )
  assert.equal(both.code, 1)
})

test('it shuts down gracefully with open event streams', async (t) => {
  const child = start(t, [`--lookupd-http-address=${NOBODY}`, '--http-address=127.0.0.1:0'])
  let log = ''
  let address = ''
  child.stderr!.setEncoding('utf8')
  for await (const part of child.stderr!) {
    log += String(part)
    address = /HTTP: listening on (\S+)/.exec(log)?.[1] ?? ''
    if (address !== '') break
  }
  const response = await fetch(`http://${address}/api/events`)
  child.kill('SIGTERM')
  const [code] = (await once(child, 'exit')) as [number]
  assert.equal(code, 0)
  await response.text()
})

test('hash-password hashes standard input and takes no argument', async (t) => {
  const [made, short, argument] = await Promise.all([
    outcome(t, ['hash-password'], '\ufeffcorrect horse\r\n'),
    outcome(t, ['hash-password'], 'short\n'),
    outcome(t, ['hash-password', 'secret']),
  ])
  assert.equal(made.code, 0)
  const hash = parsePasswordHash(made.out.trim())
  assert.ok(hash)
  assert.ok(await isPassword('correct horse', hash))
  assert.deepEqual([short.code, short.out], [1, ''])
  assert.match(short.err, /at least 8 characters/)
  assert.deepEqual([argument.code, argument.out], [2, ''])
})

test('hash-password takes a password of 1 KiB, and only text', async (t) => {
  const hash = (input: string | Buffer) => outcome(t, ['hash-password'], input)
  const [longest, tooLong, utf16, latin1] = await Promise.all([
    hash('x'.repeat(1_024)),
    hash('x'.repeat(1_025)),
    hash(Buffer.from('\ufeffMünchen 1860\r\n', 'utf16le')),
    hash(Buffer.from('München 1860\n', 'latin1')),
  ])
  assert.equal(longest.code, 0)
  assert.match(tooLong.err, /too long/)
  assert.ok(await isPassword('München 1860', parsePasswordHash(utf16.out.trim())!))
  assert.match(latin1.err, /standard input is not UTF-8 text; save it as UTF-8/)
})
