import assert from 'node:assert/strict'
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import path from 'node:path'
import { test } from 'node:test'

import { until } from '@tsq/testing'

const folder = path.resolve(import.meta.dirname, '../..')

class ChatProcess {
  output = ''
  readonly child: ChildProcess

  constructor(...args: readonly string[]) {
    const program = path.join(folder, 'dist/examples/chat.js')
    this.child = spawn(process.execPath, [program, ...args], { stdio: ['pipe', 'pipe', 'inherit'] })
    this.child.stdout!.on('data', (bytes: Buffer) => (this.output += bytes.toString()))
  }

  untilOutput(text: string): Promise<void> {
    return until(`the output has ${text}`, () => this.output.includes(text), { timeoutMs: 60_000 })
  }
}

void test('the chat example delivers broadcasts and private messages', async (t) => {
  const ann = new ChatProcess('ann')
  t.after(() => ann.child.kill())
  await ann.untilOutput('friends join with')
  const [address = ''] = /127\.0\.0\.1:\d+/.exec(ann.output) ?? []
  const bob = new ChatProcess('bob', address)
  t.after(() => bob.child.kill())
  await ann.untilOutput('* bob is here')
  ann.child.stdin!.write('hello\n@bob psst\n@eve psst\n')
  await bob.untilOutput('ann: hello\n')
  await bob.untilOutput('ann to you: psst\n')
  await ann.untilOutput('* nobody is called eve')
  const ended = once(bob.child, 'exit')
  bob.child.stdin!.end()
  await ann.untilOutput('* bob is gone (left)')
  assert.deepEqual(await ended, [0, null])
})

void test('the chat in the README is the one that is tested, and short', () => {
  const chat = readFileSync(path.join(folder, 'examples/chat.ts'), 'utf8')
  const readme = readFileSync(path.join(folder, 'README.md'), 'utf8')
  assert.ok(readme.includes(chat), 'copy examples/chat.ts into the README')
  assert.ok(chat.trimEnd().split('\n').length <= 32)
})

void test('every example in the README is valid JavaScript', () => {
  const readme = readFileSync(path.join(folder, 'README.md'), 'utf8')
  const examples = [...readme.matchAll(/^```[jt]s\n([^]*?)^```/gm)]
  assert.equal(examples.length, 2)
  for (const [, input] of examples) {
    const check = spawnSync(process.execPath, ['--input-type=module', '--check'], { input })
    assert.equal(check.status, 0, check.stderr.toString())
  }
})
