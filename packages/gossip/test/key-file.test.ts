import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { createLogger } from '@tsq/daemon'
import { Keyring } from '@tsq/memberlist'
import { TempFolder } from '@tsq/testing'

import { followKeyFile } from '../src/key-file.ts'

const INTERVAL_MS = 5_000

void test('keys follow their file, and are kept if it is invalid', (t) => {
  t.mock.timers.enable({ apis: ['setInterval'] })
  using folder = new TempFolder('keys')
  const file = folder.at('keys')
  const [old, next, third] = [Buffer.alloc(32, 1), Buffer.alloc(16, 2), Buffer.alloc(16, 3)]
  const write = (...keys: Buffer[]): void =>
    writeFileSync(file, keys.map((key) => `${key.toString('base64')}\n`).join(''))
  write(old)
  const keyring = new Keyring([old])
  const lines: string[] = []
  const logger = createLogger({ destination: { write: (line) => void lines.push(line) } })
  const stop = followKeyFile(file, keyring, logger)
  const reload = (): string => {
    t.mock.timers.tick(INTERVAL_MS)
    return lines.splice(0).join('')
  }

  write(old, next)
  assert.match(reload(), /--gossip-key-file changed; keys: 2, the first encrypts/)
  assert.deepEqual(keyring.keys, [old, next])
  write(next, old)
  reload()
  assert.deepEqual(keyring.keys, [next, old], 'as long as before, and maybe written within a tick')
  write(next, third, old, next)
  assert.match(reload(), /keys: 4/)
  assert.equal(reload(), '', 'a change is logged once, in whatever order the keyring has them')
  write(next)
  reload()
  assert.deepEqual(keyring.keys, [next])

  writeFileSync(file, 'secret')
  const problem = reload()
  assert.match(problem, /ERROR.*line 1 is not a key/)
  assert.doesNotMatch(problem, /secret/)
  assert.equal(reload(), '', 'a problem is logged once')
  rmSync(file)
  assert.match(reload(), /no such file/)
  assert.deepEqual(keyring.keys, [next])

  stop()
  write(old)
  assert.equal(reload(), '')
  assert.deepEqual(keyring.keys, [next])
})
