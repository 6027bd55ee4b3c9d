import assert from 'node:assert/strict'
import { writeFileSync } from 'node:fs'
import { test } from 'node:test'

import { withDefaults } from '@tsq/daemon'
import { TempFolder } from '@tsq/testing'

import { readNsqdConfig } from '../../src/up/nsqd-config.ts'
import { upOptions } from '../../src/up/options.ts'

test('tsq up names the keys of the file that its own flags override', async () => {
  using folder = new TempFolder('up-config')
  const config = folder.at('nsqd.cfg')
  writeFileSync(config, 'data_path = "/x"\nmsg_timeout = "5s"\nnsqlookupd_tcp_addresses = ["a:1"]')
  const ignored = async (nsqlookupd: number): Promise<readonly string[]> =>
    (await readNsqdConfig(withDefaults(upOptions, { config, nsqlookupd }))).warnings
  const warning = (key: string): string => `${config}: ${key} is ignored, because tsq up sets it`
  assert.deepEqual(await ignored(1), ['data_path', 'nsqlookupd_tcp_addresses'].map(warning))
  assert.deepEqual(await ignored(0), [warning('data_path')])
})
