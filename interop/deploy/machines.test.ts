// The systemd units and the guide for three machines. containers/three-machines.release.test.ts runs them.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { repositoryFolder } from '../folders.ts'

const guide = readFileSync(join(repositoryFolder, 'docs/guides/run/machines.md'), 'utf8')

test('systemd never gives up restarting a unit', () => {
  const folder = join(repositoryFolder, 'contrib/systemd')
  for (const unit of readdirSync(folder)) {
    const [unitSection] = readFileSync(join(folder, unit), 'utf8').split('[Service]')
    assert.match(unitSection!, /^StartLimitIntervalSec=0$/m, unit)
  }
})

test('the guide has nothing that zsh reads as a modifier, such as $host:t', () => {
  assert.doesNotMatch(guide, /\$\w+:[a-z&]/i)
})

test('the guide makes each nsqd a standby, and gives NATS syncing and a disk limit', () => {
  assert.match(guide, /^replicate_standby = true$/m)
  assert.match(guide, /^jetstream \{.* sync_interval: always, max_file_store: \$NATS_DISK \}$/m)
  assert.match(guide, /^NATS_DISK=\d+GB$/m)
})
