import assert from 'node:assert/strict'
import fs from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import path from 'node:path'
import { test } from 'node:test'

import { nodeError } from '@tsq/testing'

import { backUp, checkDataPath, restoreBackup, verifyBackup } from '../../../src/index.ts'
import { post } from '../../support/http.ts'
import { runNsqd, temporaryFolder } from '../../support/nsqd.ts'
import { backupOf, collect, sourceOf } from './support.ts'

const JOBS: readonly [(file: string) => void, string][] = [
  [(file): void => fs.rmSync(file), 'is missing: 2'],
  [(file): void => fs.truncateSync(file), 'is truncated: 2'],
  [(file): void => fs.truncateSync(file, fs.statSync(file).size / 2), 'is truncated: 1'],
]

void test('check, backup and restore name a removed or truncated segment', async (t) => {
  const nsqd = await runNsqd(t, { maxBytesPerFile: 4_096 })
  await post(nsqd, '/topic/create?topic=t')
  await post(nsqd, '/channel/create?topic=t&channel=c')
  for (let i = 0; i < 4; i++) await post(nsqd, '/pub?topic=t', 'x'.repeat(3_000))
  await nsqd.close()
  const { dataPath } = nsqd.options
  for (const where of ['topics/t/0000000000000001.log', 'topics/t/0000000000000003.log']) {
    const file = path.join(dataPath, where)
    const content = fs.readFileSync(file)
    for (const [job, text] of JOBS) {
      job(file)
      const { findings } = await checkDataPath(dataPath)
      assert.ok(findings.some((one) => one.severity === 'problem' && one.where === where))
      let bytes: Buffer = Buffer.alloc(0)
      const reports = [
        await backUp(dataPath, async (chunks) => {
          bytes = await collect(chunks)
        }),
        await verifyBackup(sourceOf(bytes)),
        await restoreBackup(sourceOf(bytes), await temporaryFolder(t)),
      ]
      const expected = [
        { severity: 'problem', where, text: `${text} unfinished messages are lost` },
      ]
      for (const { problems } of reports) assert.deepEqual(problems, expected)
      fs.writeFileSync(file, content)
    }
  }
})

void test('a restore names the quota that refuses a folder', async (t) => {
  const { bytes } = await backupOf((await runNsqd(t)).options.dataPath)
  const dataPath = await temporaryFolder(t)
  const { mkdirSync } = fs
  t.mock.method(fs, 'mkdirSync', (folder: string, options?: fs.MakeDirectoryOptions) => {
    if (!folder.includes('.restoring')) return mkdirSync(folder, options)
    throw nodeError(options?.recursive === true ? 'ENOENT' : 'EDQUOT', 'mkdir', folder)
  })
  syncBuiltinESMExports()
  try {
    await assert.rejects(restoreBackup(sourceOf(bytes), dataPath), /EDQUOT/)
  } finally {
    t.mock.restoreAll()
    syncBuiltinESMExports()
  }
})
