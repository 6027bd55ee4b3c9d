import assert from 'node:assert/strict'
import fs from 'node:fs'
import { test } from 'node:test'

import { TempFolder } from '@tsq/testing'

import { NsqFileSpace } from '../../src/offline/nsq-file-space.ts'

test("NSQ's queue files are counted until they are removed", () => {
  using temp = new TempFolder('nsq-files')
  const file = 't:c.diskqueue.000001.dat'
  for (const name of [file, `${file}.bad`, 'nsqd.dat']) fs.writeFileSync(temp.at(name), '12345')
  fs.utimesSync(temp.at('.'), 0, 0)
  const space = new NsqFileSpace(temp.at('.'))
  assert.equal(space.measure(), 5)
  fs.rmSync(temp.at(file))
  assert.equal(space.measure(), 0)
})
