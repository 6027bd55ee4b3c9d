// The systemd units and the guide for three machines. containers/three-machines.release.test.ts runs them.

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

test('the guide has nothing that zsh reads as a modifier, such as $host:t', () => {
  const guide = join(repositoryFolder, 'docs/guides/operate/three-machines.md')
  assert.doesNotMatch(readFileSync(guide, 'utf8'), /\$\w+:[a-z&]/i)
})
