import assert from 'node:assert/strict'
import { rmSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { ManualClock } from '@tsq/broker'
import { createLogger, resolveOptions } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import { watchUsersFile } from '../../src/auth/users-file.ts'
import { nsqdOptions, nsqdRules } from '../../src/options/options.ts'

const HASH = `scrypt$1024$8$1$${'A'.repeat(22)}$${'A'.repeat(43)}`
const user = (name: string) => `[[users]]\nname = "${name}"\npassword_hash = "${HASH}"\n`

test('a file counts once it is stable and valid, and each problem is logged once', () => {
  using folder = new TempFolder('users')
  const path = folder.at('users.toml')
  const clock = new ManualClock()
  const lines: string[] = []
  const logger = createLogger({ destination: { write: (line) => lines.push(line) } })
  let names: string[] = []
  const stop = watchUsersFile(
    { path, isConfig: false },
    { clock, logger },
    (users) => (names = [...users.keys()]),
  )
  const after = (text: string | undefined, polls: number) => {
    if (text === undefined) rmSync(path)
    else writeFileSync(path, text)
    for (let i = 0; i < polls; i++) clock.advance(1_000)
    return names.join()
  }
  assert.equal(after(user('ann') + user('bob'), 2), 'ann,bob')
  assert.equal(after(user('ann'), 1), 'ann,bob')
  for (const bad of ['', '[[users]\n', `http_auth = true\n${user('eve')}`, undefined])
    assert.equal(after(bad, 4), 'ann,bob')
  assert.equal(lines.filter((line) => line.includes('keeping the current users')).length, 4)
  assert.equal(after(user('cy'), 2), 'cy')
  stop()
  assert.equal(after(user('dan'), 2), 'cy')
})

function resolve(text: string) {
  const input = { program: 'nsqd', argv: ['--config=f'], env: {}, rules: nsqdRules }
  return resolveOptions(nsqdOptions, { ...input, readFile: () => text })
}

test('keys that are meant for another program are warnings', () => {
  for (const text of [`users = ["ann:admin:${HASH}"]`, 'user = "nsq"']) {
    const resolved = resolve(text)
    assert.ok(resolved.kind === 'options', text)
    assert.deepEqual([resolved.values.users, resolved.warnings.length], [[], 1])
  }
})

test('nsqd does not start open because of a mistyped table', () => {
  const texts = ['[[user]]', '[users]', '[[auth.users]]'].map((head) =>
    user('ann').replace('[[users]]', head),
  )
  for (const text of [...texts, 'users = ["ann:secret"]', 'user_file = "users.toml"'])
    assert.equal(resolve(text).kind, 'error', text)
})
