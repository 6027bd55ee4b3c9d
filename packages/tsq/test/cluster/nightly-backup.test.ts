// contrib/cluster/backup.sh, with its paths in a temporary folder.

import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { LINUX_ONLY, TempFolder } from '@tsq/testing'

import { contribFile } from '../../src/cluster/assets.ts'

/** Like `tsq backup`, it writes its file also if that is incomplete, and then exits with 1. */
const TSQ = '#!/bin/sh\nfor file; do :; done\nprintf $RESULT > "$file"\n[ $RESULT != partial ]\n'

test('only a complete backup displaces a complete one', { skip: LINUX_ONLY }, () => {
  using folder = new TempFolder('nightly')
  mkdirSync(folder.at('backups'))
  writeFileSync(folder.at('tsq'), TSQ, { mode: 0o755 })
  for (const kind of ['node', 'cluster'])
    writeFileSync(folder.at(`backups/nightly-20000101T000000Z-${kind}.tsqbackup`), 'old')
  const script = String(contribFile('cluster/backup.sh'))
    .replace('. /etc/nsqd/machine.env', 'backup_kib=-1')
    .replace('/var/backups/tsq', folder.at('backups'))
  const run = (result: string) => {
    const env = { PATH: `${folder.path}:${process.env['PATH']}`, RESULT: result }
    const { status } = spawnSync('sh', ['-c', script], { env })
    const names = readdirSync(folder.at('backups')).toSorted()
    return [status, ...names.map((name) => readFileSync(folder.at(`backups/${name}`), 'utf8'))]
  }
  assert.deepEqual(run('partial'), [1, 'partial', 'partial', 'old', 'old'])
  assert.deepEqual(run('new'), [0, 'new', 'new'])
})
