// The systemd units. containers/machines/ runs them.

import assert from 'node:assert/strict'
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'

import { repositoryFolder } from '../folders.ts'

test('systemd never gives up restarting a unit', () => {
  const folder = join(repositoryFolder, 'contrib/systemd')
  for (const unit of readdirSync(folder)) {
    const [unitSection] = readFileSync(join(folder, unit), 'utf8').split('[Service]')
    assert.match(unitSection!, /^StartLimitIntervalSec=0$/m, unit)
  }
})
